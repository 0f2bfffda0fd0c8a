/**
 * The store verifies LevelDB's files (*tables*) itself, so it must know which ones exist. LevelDB records
 * that in its *manifest*, a log of added and deleted tables, which this file reads as it grows. A table is
 * *replaced* once a compaction has copied its records into new tables.
 */
import { join } from 'node:path';
import { compareBytes } from '../base/index.ts';
import { BlockingFile, type Cancel, createHardLink, watchFile } from '../runtime/index.ts';
import { manifestEdits, type TableRecord } from './level-format.ts';
import { StoreDamagedError } from './store.ts';
import { TableFile, type TableListener } from './table-file.ts';
import { currentManifest, LINK_SUFFIX, type TableFiles } from './table-verification.ts';

const DESCRIPTORS_MAX = 256;
const INDEXES_MAX = 2000;

/** Tables in key order that do not overlap. */
export type Run = readonly TableFile[];

/** Receives damage that the store finds in the background, and not in a read. */
export type DamageListener = (damage: StoreDamagedError) => void;

/**
 * Follows the manifest of an open LevelDB, to know the tables on which a read can depend. A replaced table
 * stays among them until table-links.ts has verified it, because a compaction copies damage.
 */
export class TableSet implements TableListener {
  /** One run for each level from 1, each table of level 0 and each replaced table. */
  runs: readonly Run[] = [];
  readonly #directory: string;
  readonly #manifest: BlockingFile;
  readonly #onDamage: DamageListener;
  readonly #tables = new Map<string, { readonly table: TableFile; readonly unwatch: Cancel }>();
  readonly #opened = new Set<TableFile>();
  readonly #loaded = new Set<TableFile>();
  readonly #unwatchManifest: Cancel;
  #manifestBytes = 0;
  #linking = Promise.resolve();

  static async open(files: TableFiles, onDamage: DamageListener): Promise<TableSet> {
    return new TableSet(files.directory, (await currentManifest(files)) ?? 'MANIFEST', onDamage);
  }

  private constructor(directory: string, manifest: string, onDamage: DamageListener) {
    const file = BlockingFile.open(join(directory, manifest));
    if (file === undefined) throw new StoreDamagedError(`${directory} has lost its manifest`);
    this.#directory = directory;
    this.#manifest = file;
    this.#onDamage = onDamage;
    this.#unwatchManifest = this.#watch(manifest, () => this.refresh());
  }

  /** Applies the edits that LevelDB has appended to the manifest. */
  refresh(): void {
    const start = this.#manifestBytes;
    const length = this.#manifest.status().size - start;
    if (length <= 0) return;
    const bytes = Buffer.alloc(length);
    this.#manifest.read(start, bytes);
    const fresh: TableFile[] = [];
    for (const { added, deleted, end } of manifestEdits(bytes, start)) {
      for (const name of deleted) {
        const known = this.#tables.get(name);
        if (known !== undefined) known.table.isReplaced = true;
      }
      for (const record of added) fresh.push(this.#add(record));
      this.#manifestBytes = end;
    }
    this.#arrange();
    for (const table of fresh) table.verifyIfChanged();
  }

  /** Forgets replaced tables, chosen by file name. */
  async forgetReplaced(isChosen: (name: string) => boolean): Promise<void> {
    this.refresh();
    await this.#forget(({ isReplaced, record }) => isReplaced && isChosen(record.name));
  }

  async close(): Promise<void> {
    this.#unwatchManifest();
    this.#manifest.close();
    await this.#forget(() => true);
    await this.#linking;
  }

  onOpened(table: TableFile): void {
    admit(this.#opened, table, DESCRIPTORS_MAX)?.closeFile();
  }

  onLoaded(table: TableFile): void {
    admit(this.#loaded, table, INDEXES_MAX)?.unload();
  }

  #add(record: TableRecord): TableFile {
    // A table that moves to the next level is deleted and added in one edit.
    const moved = this.#tables.get(record.name)?.table;
    if (moved !== undefined) return Object.assign(moved, { record, isReplaced: false });
    const path = join(this.#directory, record.name);
    const table = new TableFile(path, record, this);
    const unwatch = this.#watch(record.name, () => {
      this.refresh();
      // The name may now belong to another file.
      if (!table.isReplaced) table.closeFile();
      table.verifyIfChanged();
    });
    this.#tables.set(record.name, { table, unwatch });
    // The table may be gone already, and some file systems have no hard links.
    this.#linking = this.#linking.then(() => createHardLink(path, path + LINK_SUFFIX)).catch(() => undefined);
    return table;
  }

  /** Resolves when each known table has its link (table-links.ts). */
  linked(): Promise<void> {
    return this.#linking;
  }

  #watch(name: string, onChange: () => void): Cancel {
    return watchFile(join(this.#directory, name), () => {
      try {
        onChange();
      } catch (error) {
        // Another failure, such as a lack of descriptors, says nothing about the tables.
        if (error instanceof StoreDamagedError) this.#onDamage(error);
      }
    });
  }

  async #forget(isGone: (table: TableFile) => boolean): Promise<void> {
    const gone = [...this.#tables.values()].filter(({ table }) => isGone(table));
    if (gone.length === 0) return;
    for (const { table, unwatch } of gone) {
      unwatch();
      this.#tables.delete(table.record.name);
    }
    // A replaced table is a run of its own.
    this.runs = this.runs.filter((run) => !run.every(isGone));
    for (const { table } of gone) {
      await table.forget();
      this.#opened.delete(table);
      this.#loaded.delete(table);
    }
  }

  #arrange(): void {
    const runs = new Map<number | string, TableFile[]>();
    for (const { table } of this.#tables.values()) {
      const { level, name } = table.record;
      const id = table.isReplaced || level === 0 ? name : level;
      if (!runs.has(id)) runs.set(id, []);
      runs.get(id)?.push(table);
    }
    this.runs = [...runs.values()].map((run) => run.sort(byKeys));
  }
}

function byKeys({ record: a }: TableFile, { record: b }: TableFile): number {
  return compareBytes(a.smallest, b.smallest) || compareBytes(a.largest, b.largest);
}

/** Adds a table to a bounded queue, and returns the evicted table, if any. */
function admit(queue: Set<TableFile>, table: TableFile, sizeMax: number): TableFile | undefined {
  if (queue.add(table).size <= sizeMax) return undefined;
  const [oldest] = queue;
  queue.delete(oldest as TableFile);
  return oldest;
}
