/**
 * Runs a store's compactions in the background, one step at a time.
 *
 * Each step commits by itself and frees the input files that it has passed. So a compaction needs room for
 * about one file of each input run, a crash loses one step, and between two steps a small compaction of new
 * runs can overtake a large one. A damaged run and the older ones wait until the damage is cleared.
 */
import { compareBytes, isMemoryTight, SerialQueue } from '../../base/index.ts';
import { type Cancel, CLAIM_AWAITED, CooperativeScheduler, runJob } from '../../runtime/index.ts';
import { describeRuns, extentsOf } from '../run-descriptions.ts';
import type { RunSet } from '../run-set.ts';
import {
  filesOf,
  isSelected,
  type KeyRange,
  type Runs,
  replaced,
  runOf,
  type Selection,
  select,
  spliced,
  totalBytes,
} from '../runs.ts';
import { DamagedRangeError, StoreDamagedError, StoreFailedError } from '../store.ts';
import { isShortage, type StoreLife } from '../store-life.ts';
import { COMPACTION_JOB } from './compaction-step.ts';
import type { CompactionPolicy } from './policy.ts';

/** Writes wait at this many runs, so no read visits more. */
export const RUNS_MAX = 64;
/** With this many runs, compactions claim as much time as all other work. */
const URGENT_RUNS = 32;
const CLAIM_MIN = 0.2;
/** A disk with room for fewer files than this gets only the compactions that are small or free space. */
const AMPLE_FILES = 16;
/** The share of the free space that a step or a small compaction may take. */
const ROOM_SHARE = 1 / 4;
const RETRY_MS = 1_000;
/** A store that takes less than a unit of writes in this time is idle. Probes and markers never stop. */
const IDLE_MS = 5_000;
/** A step holds a record of each run, which may have many megabytes. So a process's stores take turns. */
const STEPS_IN_TIGHT_MEMORY = new SerialQueue();

export class Compactor {
  readonly #set: RunSet;
  readonly #life: StoreLife;
  readonly #policy: CompactionPolicy;
  readonly #scheduler: CooperativeScheduler;
  /** What is left of the policy's compactions. Each has newer runs than the one before, and overtakes it. */
  #planned: Selection[] = [];
  /** What is left of the compactions that the owner has asked for. */
  readonly #requested: Selection[] = [];
  /** The ranges that were deleted since the last step, each with the last version that had its records. */
  #deleted: { readonly range: KeyRange; readonly after: number }[] = [];
  #running: Promise<void> | undefined;
  #onProgress: (() => void)[] = [];
  #cancelRetry: Cancel | undefined;
  #cancelWatch: Cancel | undefined;
  #writtenBytes = 0;
  #load: 'busy' | 'idle' = 'busy';
  #isStopped = false;

  constructor(set: RunSet, life: StoreLife, policy: CompactionPolicy) {
    this.#set = set;
    this.#life = life;
    this.#policy = policy;
    this.#scheduler = new CooperativeScheduler(set.folder.runtime);
  }

  /** Call it after each change of the runs, with the size of what it has added. */
  noteChange(bytes = 0): void {
    this.#writtenBytes += bytes;
    if (this.#writtenBytes >= this.#policy.unitBytes) this.#load = 'busy';
    this.#wake();
  }

  /** Call it within the edit that deletes the range, so that a step's output does not bring it back. */
  noteDeletion(range: KeyRange): void {
    if (this.#running === undefined) this.#deleted = [];
    this.#deleted.push({ range, after: this.#set.versionNumber });
  }

  request(range: KeyRange): void {
    if (compareBytes(range.from, range.to) < 0) this.#requested.push(select(this.#set.runs, range));
    this.#wake();
  }

  /** Waits until the store may have one more run. False if no compaction has the room to allow that. */
  async admitsRun(): Promise<boolean> {
    if (this.#set.runs.length >= RUNS_MAX) this.#wake();
    while (this.#set.runs.length >= RUNS_MAX && this.#running !== undefined)
      await new Promise<void>((resolve) => this.#onProgress.push(resolve));
    return this.#set.runs.length < RUNS_MAX;
  }

  /** Resolves when no compaction can go on for now. */
  async settled(): Promise<void> {
    while (this.#running !== undefined) await this.#running;
  }

  /** Abandons the current step. */
  stop(): Promise<void> {
    this.#isStopped = true;
    this.#cancelRetry?.();
    this.#cancelWatch?.();
    return this.settled();
  }

  get #mayWork(): boolean {
    return !this.#isStopped && this.#life.isWritable;
  }

  get #soundRuns(): Runs {
    return this.#set.damage.newerThanDamage(this.#set.runs);
  }

  get #hasWork(): boolean {
    return (
      this.#planned.length + this.#requested.length > 0 ||
      this.#choose(Number.POSITIVE_INFINITY) !== undefined
    );
  }

  #wake(): void {
    if (this.#running !== undefined || !this.#mayWork) return;
    this.#cancelRetry?.();
    if (this.#hasWork) this.#running = this.#work();
    else this.#watchForIdle();
  }

  #watchForIdle(): void {
    if (this.#cancelWatch !== undefined || !this.#policy.isOutweighed(this.#soundRuns, 'idle')) return;
    this.#writtenBytes = 0;
    this.#cancelWatch = this.#set.folder.runtime.after(IDLE_MS, () => {
      this.#cancelWatch = undefined;
      if (this.#writtenBytes < this.#policy.unitBytes) this.#load = 'idle';
      this.#wake();
    });
  }

  async #work(): Promise<void> {
    try {
      while ((await this.#takeStep()) && this.#hasWork) this.#reportProgress();
    } catch (error) {
      if (this.#mayWork && !isShortage(error)) this.#life.fail(error);
    }
    this.#running = undefined;
    this.#reportProgress();
    if (!this.#mayWork) return;
    if (this.#hasWork) this.#cancelRetry = this.#set.folder.runtime.after(RETRY_MS, () => this.#wake());
    else this.#watchForIdle();
  }

  #reportProgress(): void {
    for (const resolve of this.#onProgress.splice(0)) resolve();
  }

  /** False if no compaction can go on for now. */
  async #takeStep(): Promise<boolean> {
    const { disk, directory } = this.#set.folder;
    const freeBytes = (await disk.freeBytes?.(directory).catch(() => undefined)) ?? Number.POSITIVE_INFINITY;
    const fileBytes = this.#policy.fileBytes(this.#set.runs);
    const isAmple = freeBytes >= AMPLE_FILES * fileBytes;
    if (!isAmple) this.#planned = [];
    const chosen = this.#choose(isAmple ? Number.POSITIVE_INFINITY : ROOM_SHARE * freeBytes);
    if (chosen !== undefined) this.#planned.push(chosen);
    const queue = this.#planned.length > 0 ? this.#planned : this.#requested;
    const place = queue.length - 1;
    const selection = queue[place];
    if (selection === undefined || this.#awaitsReaders(selection, fileBytes)) return false;
    const roomBytes = Math.max(this.#policy.unitBytes / 4, ROOM_SHARE * freeBytes);
    const step = () => this.#step(selection, Math.min(fileBytes, roomBytes));
    const from = await (isMemoryTight() ? STEPS_IN_TIGHT_MEMORY.take(step) : step());
    queue.splice(place, 1, ...(from === selection.to ? [] : [{ ...selection, from }]));
    await this.#set.removed();
    return true;
  }

  /** A new compaction of runs that are newer than those of the planned ones. */
  #choose(bytesMax: number): Selection | undefined {
    const runs = this.#soundRuns;
    const policy = this.#policy;
    const newest = this.#planned.at(-1)?.newest;
    if (newest !== undefined)
      return policy.tier(
        runs.filter(({ id }) => id > newest),
        bytesMax,
      );
    // A compaction of all runs takes long, so it begins only while many more can be added.
    const mayTakeAll = runs.length < URGENT_RUNS && totalBytes(runs) <= bytesMax;
    if (mayTakeAll && policy.isOutweighed(runs, this.#load))
      return this.#load === 'idle' ? select(runs) : policy.bulkOf(runs);
    // With room, the files that a requested compaction has half read can wait for its next steps.
    const awaitsRequest = this.#requested.length > 0 && bytesMax === Number.POSITIVE_INFINITY;
    return policy.tier(runs, bytesMax) ?? (awaitsRequest ? undefined : policy.sparseFile(runs));
  }

  /** A long snapshot keeps replaced files, so rewriting the oldest run beside it would double the store. */
  #awaitsReaders({ oldest }: Selection, fileBytes: number): boolean {
    const { runs, pinnedBytes } = this.#set;
    const mayWait = runs.length < (URGENT_RUNS + RUNS_MAX) / 2 && runs.every(({ id }) => id >= oldest);
    return mayWait && pinnedBytes > AMPLE_FILES * fileBytes;
  }

  /** Returns the key at which the compaction goes on. */
  async #step(selection: Selection, fileBytes: number): Promise<Uint8Array> {
    const set = this.#set;
    const version = set.pin();
    try {
      const { to, output, written } = await this.#copy(version.runs, selection, fileBytes);
      await set.edit((runs) => {
        const deleted = this.#deleted.filter(({ after }) => after >= version.number);
        this.#deleted = [];
        const kept = deleted.reduce((extents, { range }) => spliced(extents, range), output);
        return replaced(runs, { ...selection, to }, kept);
      }, written);
      return to;
    } catch (error) {
      // The compaction ends at damage, which the store reports to its owner.
      if (error instanceof StoreDamagedError && set.failRead(error) instanceof DamagedRangeError)
        return selection.to;
      throw error;
    } finally {
      set.unpin(version);
    }
  }

  async #copy(runs: Runs, selection: Selection, fileBytes: number) {
    const { folder } = this.#set;
    const { runtime, disk } = folder;
    const slice = this.#scheduler.beginInBackground(() => this.#claim());
    const isWanted = (): boolean => this.#mayWork;
    const turn = (): Promise<void> =>
      isWanted() ? slice() : Promise.reject(new StoreFailedError('the compaction was abandoned'));
    const selected = runs.map((run) => (isSelected(run, selection) ? run : runOf(run.id, [])));
    const name = this.#set.nextOutputName();
    const { unitBytes } = this.#policy;
    const input = { ...describeRuns(folder, selected, selection), selection, name, fileBytes, unitBytes };
    const bytes = totalBytes(input.runs.flatMap(({ extents }) => extents));
    const result = await runJob(COMPACTION_JOB, input, { runtime, disk, turn, isWanted, bytes });
    const files = new Map(Array.from(filesOf(selected), (file) => [file.name, file]));
    const output = extentsOf(result.output, folder, files);
    const written = output.flatMap(({ file }) => (file.name === name ? file : []));
    return { to: result.to ?? selection.to, output, written };
  }

  #claim(): number {
    if (this.#isStopped) return CLAIM_AWAITED;
    return Math.min(CLAIM_AWAITED, Math.max(CLAIM_MIN, (this.#set.runs.length / URGENT_RUNS) ** 2));
  }
}
