/**
 * The current runs of a store. It commits each change of them, and deletes a file once no reader needs it.
 * It sets a damaged one aside instead.
 */
import { SerialQueue } from '../base/index.ts';
import { DamageMap } from './damage-map.ts';
import type { RunFile } from './files/run-file.ts';
import type { RunFolder } from './files/run-folder.ts';
import { batchName, type Manifest, outputName, writeManifest } from './manifest.ts';
import { filesOf, type Runs, runOf, wholeFile } from './runs.ts';
import { DamagedRangeError, StoreDamagedError } from './store.ts';
import type { StoreLife } from './store-life.ts';

/** The runs between two changes. */
export interface Version {
  readonly number: number;
  readonly runs: Runs;
  readers: number;
}

/** A file that only the versions [first, end) have. */
interface ObsoleteFile {
  readonly file: RunFile;
  readonly first: number;
  readonly end: number;
}

export class RunSet {
  readonly folder: RunFolder;
  readonly damage = new DamageMap();
  readonly #life: StoreLife;
  readonly #formatVersion: number;
  readonly #changes = new SerialQueue();
  readonly #removals = new SerialQueue();
  /** The first version of each file in use. */
  readonly #files = new Map<RunFile, number>();
  /** Earlier versions that still have readers. */
  readonly #pinned = new Set<Version>();
  #obsolete: ObsoleteFile[] = [];
  #version: Version;
  #lastBatch: number;
  #lastOutput: number;

  constructor(folder: RunFolder, life: StoreLife, manifest: Manifest) {
    this.folder = folder;
    this.#life = life;
    this.#formatVersion = manifest.formatVersion;
    this.#lastBatch = manifest.lastBatch;
    this.#lastOutput = manifest.lastOutput;
    this.#version = { number: 0, runs: manifest.runs, readers: 0 };
    for (const file of filesOf(manifest.runs)) this.#files.set(file, 0);
  }

  /** Their files may be deleted after the next `await`, unless the caller has a `pin`. */
  get runs(): Runs {
    return this.#version.runs;
  }

  /** The size of the files that only readers of earlier versions keep on the disk. */
  get pinnedBytes(): number {
    return this.#obsolete.reduce((sum, { file }) => sum + file.size, 0);
  }

  get versionNumber(): number {
    return this.#version.number;
  }

  has(file: RunFile): boolean {
    return this.#files.has(file);
  }

  /** The error for the caller of a failed read. Anything but damage fails the whole store. */
  failRead(error: unknown): Error {
    if (!(error instanceof StoreDamagedError)) return this.#life.fail(error);
    const files = [...this.#files.keys(), ...this.#obsolete.map(({ file }) => file)];
    const file = files.find(({ name }) => name === error.place?.file);
    if (file === undefined) return this.#life.fail(error);
    this.damage.note(file, error);
    const step = "Try again while the server repairs it; the server's log has the next step";
    return new DamagedRangeError(`The store cannot read this data: ${error.message}. ${step}.`, error);
  }

  pin(): Version {
    this.#version.readers += 1;
    return this.#version;
  }

  unpin(version: Version): void {
    if (--version.readers === 0 && this.#pinned.delete(version)) this.#removeUnread();
  }

  nextOutputName(): string {
    return outputName(++this.#lastOutput);
  }

  /** Adds the file that `write` makes, of about `bytes`, as the newest run. */
  addBatch(bytes: number, write: (name: string) => Promise<RunFile>): Promise<void> {
    return this.#change(bytes, async () => {
      const file = await write(batchName(this.#lastBatch + 1));
      this.#install([runOf(++this.#lastBatch, [wholeFile(file)]), ...this.runs]);
      this.#files.set(file, this.#version.number);
    });
  }

  /** Replaces the runs by what `edit` makes of them. `written` are the new files that it may use. */
  edit(edit: (runs: Runs) => Runs, written: readonly RunFile[] = []): Promise<void> {
    return this.#change(0, async () => {
      const runs = edit(this.runs);
      await writeManifest(this.folder, {
        formatVersion: this.#formatVersion,
        lastBatch: this.#lastBatch,
        lastOutput: this.#lastOutput,
        runs,
      });
      this.#install(runs);
      const end = this.#version.number;
      for (const file of written) this.#files.set(file, end);
      const used = filesOf(runs);
      for (const [file, first] of this.#files)
        if (!used.has(file) && this.#files.delete(file)) this.#obsolete.push({ file, first, end });
      this.#removeUnread();
    });
  }

  /** Resolves when the deletions of files that have begun are done. */
  removed(): Promise<void> {
    return this.#removals.take(async () => undefined);
  }

  /** After a failed change the disk may hold either version, so the store takes no further one. */
  #change(bytes: number, work: () => Promise<void>): Promise<void> {
    return this.#changes.take(async () => {
      this.#life.checkWritable();
      await work().catch((error: unknown) => {
        throw this.#life.failWrite(error, bytes);
      });
    });
  }

  #install(runs: Runs): void {
    if (this.#version.readers > 0) this.#pinned.add(this.#version);
    this.#version = { number: this.#version.number + 1, runs, readers: 0 };
  }

  #removeUnread(): void {
    const pinned = [...this.#pinned];
    this.#obsolete = this.#obsolete.filter(({ file, first, end }) => {
      if (pinned.some(({ number }) => number >= first && number < end)) return true;
      // The next opening deletes a file that cannot be deleted now.
      const isDamaged = this.damage.has(file);
      this.damage.forget(file);
      this.#removals.take(() => file.remove(isDamaged)).catch(() => undefined);
      return false;
    });
  }
}
