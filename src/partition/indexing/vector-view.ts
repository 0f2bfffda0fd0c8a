/**
 * One vector index of a partition in memory (decision 040). The first query that needs it loads the stored
 * codes and the saved graph from its own snapshot. Writes only record which item numbers changed, and the
 * next query applies those changes.
 *
 * A large index takes seconds to load. Meanwhile searches walk its saved graph: see stored-search.ts.
 *
 * A view may be behind or ahead of a query's snapshot. If it is behind, the query updates it. If it is ahead,
 * the items that changed in between become extra candidates. Candidates are always read, filtered and
 * measured in the query's own snapshot, so concurrent writes do not affect the result.
 *
 * If memory is short, the view holds only the items up to some number, and each search reads the codes of the
 * others from the store.
 *
 * Expired items stay in a view until a log entry removes them. A query that began earlier still sees them,
 * and they reappear without any write if a clock goes back or the time to live is raised.
 *
 * An item's *code* is its vector in the index's encoding, and the *graph* links each vector to near ones. A
 * `turn` yields to the event loop.
 *
 * An *unstored* item has changed since its last flush, so the store lacks its current code. A saved graph's
 * *graph directory* has the graph's entry point and the item number of each vector. Only with it can a search
 * walk the graph in the store.
 */
import { finishInTurns } from '../../base/index.ts';
import { VectorIndex, type VectorRule } from '../../index/index.ts';
import type { Lsn } from '../../log/index.ts';
import type { Incarnation } from '../../merge/index.ts';
import { CooperativeScheduler, type Runtime } from '../../runtime/index.ts';
import type { Nearest, NearestRequest } from '../../scan/index.ts';
import type { ChangeHistory } from './change-history.ts';
import { searchStore } from './stored-search.ts';
import type { SavedGraph } from './stored-vectors.ts';
import type { VectorMemory } from './vector-memory.ts';
import { CHUNK, eachCode, type Turn, type VectorSource } from './vector-source.ts';

export interface VectorViewOptions {
  readonly runtime: Pick<Runtime, 'random' | 'after' | 'soon' | 'monotonicMs'>;
  readonly memory: VectorMemory;
  readonly warn: (message: string) => void;
  readonly rule: VectorRule;
  readonly changes: ChangeHistory;
  /** The graph reflects the items up to `lsn`. */
  readonly save: (graph: SavedGraph, lsn: Lsn) => void;
}

/** A view that is short of memory leaves this share of its size free, so that it can follow writes. */
const HEADROOM = 0.1;
/** It is loaded again once it could grow by this share, or by `GROWTH_BYTES_MIN`. */
const GROWTH = 0.5;
const GROWTH_BYTES_MIN = 1 << 20;
/** The codes of an index lie in one WebAssembly memory, which doubles as it grows and ends at 4 GiB. */
const BYTES_MAX = 1.9e9;
/** A load in the background begins after this time, in which its query can score the candidates. */
const LOAD_PAUSE_MS = 50;
const CLOSED = Symbol('the view was closed');
const WORK_PAUSE_MS = 1;
/** Graph building runs for this long at a time, and for this share of its wait behind searches. */
const WORK_MS_MIN = 2;
const WORK_SHARE = 0.25;
/** It runs this much longer if no search is waiting. */
const WORK_MS_IDLE = 20;
/** Vectors inserted at a time at most, in case the clock stands still. */
const WORK_MAX = 256;

export class VectorView {
  readonly #options: VectorViewOptions;
  readonly #turns: CooperativeScheduler;
  #index: VectorIndex | undefined;
  /** The LSN up to which the index reflects the items; undefined while it is being loaded. */
  #position: Lsn | undefined;
  /** The index lacks the items with a higher number. */
  #upTo: Incarnation = Number.POSITIVE_INFINITY;
  /** The tail of the queue that serializes searches and graph building. */
  #turn: Promise<unknown> = Promise.resolve();
  #waiting = 0;
  #isWorking = false;
  #hasWarned = false;
  #isClosed = false;
  /** An index without vectors. A search in the store uses it only to compare codes with the query. */
  #empty: VectorIndex | undefined;

  constructor(options: VectorViewOptions) {
    this.#options = options;
    this.#turns = new CooperativeScheduler(options.runtime);
  }

  get rule(): VectorRule {
    return this.#options.rule;
  }

  get bytes(): number {
    return this.#index?.bytes ?? 0;
  }

  get isBusy(): boolean {
    return this.#waiting > 0;
  }

  clear(): void {
    this.#index = undefined;
  }

  /** Frees the memory, and ends a load that no query waits for. */
  close(): void {
    this.#isClosed = true;
    this.#options.memory.forget(this);
  }

  async nearest(source: VectorSource, request: NearestRequest): Promise<Nearest | undefined> {
    const isLoaded = this.#index !== undefined && this.#position !== undefined;
    const stored = isLoaded ? undefined : await this.#searchStore(source, request);
    return stored ?? this.#queued(() => this.#nearest(source, request));
  }

  #queued<T>(task: () => Promise<T>): Promise<T> {
    this.#waiting++;
    const answer = this.#turn.then(task).finally(() => {
      this.#waiting--;
    });
    this.#turn = answer.catch(() => undefined);
    return answer;
  }

  /** Answers from the store if it can, and then loads the index in the background. */
  async #searchStore(source: VectorSource, request: NearestRequest): Promise<Nearest | undefined> {
    const empty = () => {
      this.#empty ??= this.#newIndex();
      return this.#empty;
    };
    const found = await searchStore(source, request, empty, this.#turns.begin()).catch((error: unknown) => {
      // The load will meet the same lack of address space, and warn.
      if (!(error instanceof RangeError)) throw error;
    });
    if (found === undefined) return undefined;
    if (this.#waiting === 0) source.keepFor(this.#queued(() => this.#loadBehind(source)));
    return found;
  }

  /** After a failure the view stays empty, and the next search meets the failure or loads it. */
  async #loadBehind(source: VectorSource): Promise<void> {
    const slice = this.#turns.begin();
    const turn = () => (this.#isClosed ? Promise.reject(CLOSED) : slice());
    await new Promise<void>((resolve) => this.#options.runtime.after(LOAD_PAUSE_MS, resolve));
    const index = this.#isClosed ? undefined : await this.#loaded(source, turn);
    if (index !== undefined) this.#workOn(index);
  }

  #newIndex(): VectorIndex {
    return new VectorIndex(this.#options.rule.codec, () => this.#options.runtime.random());
  }

  /**
   * The index, loaded or updated so that it is no older than `source`. Undefined if the system refuses
   * memory.
   */
  #loaded(source: VectorSource, turn: Turn): Promise<VectorIndex | undefined> {
    const { memory, rule, warn } = this.#options;
    memory.noteUse(this);
    return this.#broughtTo(source, turn).catch((error: unknown) => {
      memory.forget(this);
      // WebAssembly reserves more address space than `ulimit -v` may allow.
      if (!(error instanceof RangeError)) throw error;
      warn(`the system refused memory for the vector index of ${pathOf(rule)}, so a search reads all items`);
      return undefined;
    });
  }

  async #nearest(source: VectorSource, request: NearestRequest): Promise<Nearest | undefined> {
    const { changes } = this.#options;
    // One time slice for all steps: a slice that restarted with each would never run out.
    const turn = this.#turns.begin();
    const index = await this.#loaded(source, turn);
    if (index === undefined) return undefined;
    const later = changes.between(source.lsn, this.#position ?? source.lsn);
    const search = later && index.search(request.vector, { ...request, count: request.count + later.size });
    if (later === undefined || search === undefined) return undefined;
    this.#workOn(index);
    let vectorCount = index.count;
    const offer = (number: number, code: Uint8Array) => {
      vectorCount++;
      search.offer(number, code);
    };
    if (this.#upTo < Number.POSITIVE_INFINITY) await this.#offerRest(source, offer, request, turn);
    const found = await finishInTurns(search.steps(), turn);
    const numbers = found.numbers.filter((number) => !later.has(number));
    for (const number of later) if (request.members?.has(number) !== false) numbers.push(number);
    return { numbers, vectorCount, isComplete: found.isComplete };
  }

  /** Offers the search the codes that the index lacks. */
  async #offerRest(
    source: VectorSource,
    offer: (number: number, code: Uint8Array) => void,
    { members }: NearestRequest,
    turn: Turn,
  ): Promise<void> {
    const listed = [...(members ?? source.unstoredNumbers())].filter((number) => number > this.#upTo);
    await eachCode(source, listed, turn, (number, code) => code && offer(number, code));
    if (members !== undefined) return;
    for await (const codes of source.storedCodes(this.#upTo)) {
      for (const [number, code] of codes) offer(number, code);
      await turn();
    }
  }

  /** Loads or updates the index so that it is no older than the source. */
  async #broughtTo(source: VectorSource, turn: Turn): Promise<VectorIndex> {
    const { changes, memory } = this.#options;
    const [index, position] = [this.#index, this.#position];
    const changed = position === undefined ? undefined : changes.between(position, source.lsn);
    if (index === undefined || position === undefined || changed === undefined)
      return this.#load(source, turn);
    const growth = Math.max(GROWTH * index.bytes, GROWTH_BYTES_MIN);
    if (this.#upTo < Number.POSITIVE_INFINITY && this.#hasRoom(index, growth))
      return this.#load(source, turn);
    const held = [...changed].filter((number) => number <= this.#upTo);
    // Each piece is small, so the budget is exceeded only by little, and only until the load below.
    for (let place = 0; place < held.length; place += CHUNK) {
      await eachCode(source, held.slice(place, place + CHUNK), turn, (...code) => index.set(...code));
      if (!memory.makeRoom(0) || index.bytes > BYTES_MAX) return this.#load(source, turn);
    }
    index.changedCount += changed.size;
    this.#position = Math.max(position, source.lsn);
    return index;
  }

  #hasRoom(index: VectorIndex, more: number): boolean {
    const bytes = more + HEADROOM * (index.bytes + more);
    return index.bytes + bytes <= BYTES_MAX && this.#options.memory.makeRoom(bytes);
  }

  async #load(source: VectorSource, turn: Turn): Promise<VectorIndex> {
    const { rule, warn } = this.#options;
    this.clear();
    const index = this.#newIndex();
    [this.#index, this.#position, this.#upTo] = [index, undefined, Number.POSITIVE_INFINITY];
    const unstored = source.unstoredNumbers().sort((a, b) => b - a);
    /** Adds these stored codes, and the dirty items up to `last`, if they fit. */
    const add = async (codes: readonly (readonly [Incarnation, Uint8Array])[], last: Incarnation) => {
      const due = unstored.splice(unstored.findLastIndex((number) => number > last) + 1);
      if (!this.#hasRoom(index, index.bytesOf(codes.length + due.length))) return false;
      for (const [number, code] of codes) index.set(number, code);
      await eachCode(source, due, turn, (...code) => index.set(...code));
      await turn();
      return true;
    };
    let reached = -1;
    let fits = true;
    for await (const codes of source.storedCodes(reached)) {
      const last = codes.at(-1)?.[0] ?? reached;
      fits = await add(codes, last);
      if (!fits) break;
      reached = last;
    }
    if (!fits || (unstored.length > 0 && !(await add([], Number.POSITIVE_INFINITY)))) {
      this.#upTo = reached;
      if (!this.#hasWarned)
        warn(
          `only ${index.count} vectors of ${pathOf(rule)} fit into memory, so each search reads the others ` +
            'from disk; raise --vector-memory',
        );
      this.#hasWarned = true;
    }
    if (index.hasWork) await finishInTurns(index.restoreSteps(await source.savedGraph()), turn);
    // If the saved graph has no directory, count all vectors as changed, so that it is saved again with one.
    // A view that lacks items cannot make a directory.
    index.changedCount = source.graphHead()?.changedCount ?? (fits ? index.count : 0);
    [this.#position, this.#empty] = [source.lsn, undefined];
    return index;
  }

  /** Inserts the pending vectors into the graph in the background, a little at a time. */
  #workOn(index: VectorIndex): void {
    const { runtime } = this.#options;
    if (this.#isWorking || !(index.hasWork || index.isSaveDue)) return;
    this.#isWorking = true;
    runtime.after(WORK_PAUSE_MS, () => {
      const dueMs = runtime.monotonicMs();
      const working = this.#turn.then(() => this.#work(index, dueMs));
      this.#turn = working.catch((error: unknown) => {
        // No caller awaits this work, so the error is thrown as it would be from any timer.
        runtime.soon(() => {
          throw error;
        });
      });
    });
  }

  /** Works longer the longer searches have delayed it. Otherwise a busy view would never finish its graph. */
  async #work(index: VectorIndex, dueMs: number): Promise<void> {
    const { runtime } = this.#options;
    const turn = this.#turns.begin();
    const startMs = runtime.monotonicMs();
    const untilMs = startMs + Math.max(WORK_MS_MIN, WORK_SHARE * (startMs - dueMs));
    for (let count = 0; count < WORK_MAX && this.#index === index && index.hasWork; count++) {
      index.work(1);
      await turn();
      if (runtime.monotonicMs() >= untilMs + (this.isBusy ? 0 : WORK_MS_IDLE)) break;
    }
    if (index.isSaveDue) await this.#save(index, turn);
    this.#isWorking = false;
    if (this.#index !== undefined) this.#workOn(this.#index);
  }

  async #save(index: VectorIndex, turn: Turn): Promise<void> {
    const { rule, save } = this.#options;
    const pieces = await finishInTurns(index.saveSteps(), turn);
    if (this.#index !== index || this.#position === undefined) return;
    const directory = this.#upTo < Number.POSITIVE_INFINITY ? undefined : index.directoryOf(pieces);
    save({ rule, pieces, directory }, this.#position);
  }
}

function pathOf({ path }: VectorRule): string {
  return JSON.stringify(`/${path.join('/')}`);
}
