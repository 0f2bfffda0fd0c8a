/**
 * In-memory vector indexes (*views*) of a partition, for nearest-neighbour search without reading all items.
 * The first query that needs a view builds it from its own snapshot. Writes only record which item numbers
 * changed, and the next query applies those changes.
 *
 * A view may be behind or ahead of a query's snapshot. If it is behind, the query updates it. If it is ahead,
 * the items that changed in between become extra candidates. Candidates are always read, filtered and
 * measured in the query's own snapshot, so concurrent writes do not affect the result.
 *
 * Expired items stay in a view until a log entry removes them. A query that began earlier still sees them,
 * and they reappear without any write if a clock goes back or the time to live is raised.
 */
import { finishInTurns, type Json } from '../../base/index.ts';
import { readVector, VectorIndex } from '../../index/index.ts';
import type { Lsn } from '../../log/index.ts';
import type { Incarnation } from '../../merge/index.ts';
import type { VectorEmbedding } from '../../resource/index.ts';
import { CooperativeScheduler, type Runtime } from '../../runtime/index.ts';
import type { Nearest, NearestRequest, QuerySource } from '../../scan/index.ts';
import { parseBody } from '../cache/dirty-item.ts';

/** The query snapshot from which a view is built or updated, and its LSN. */
export interface VectorSource extends Pick<QuerySource, 'scanNumbers'> {
  readonly lsn: Lsn;
  /** The numbers of the items that the snapshot hides because they have expired, `count` at a time. */
  expiredNumbers(count: number): Iterable<readonly Incarnation[]>;
  /** Like `load`, but includes expired items. */
  readonly loadWithExpired: QuerySource['load'];
}

/**
 * The memory budget for the vector views of all partitions of a node. Evicts the least recently used view.
 */
export class VectorMemory {
  readonly #bytesMax: number;
  /** In the order of their last use. */
  readonly #views = new Set<VectorView>();

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  get bytes(): number {
    let bytes = 0;
    for (const view of this.#views) bytes += view.bytes;
    return bytes;
  }

  /** Makes room for `more` bytes of `view`; false when there cannot be enough. */
  reserve(view: VectorView, more: number): boolean {
    this.#views.delete(view);
    this.#views.add(view);
    if (view.bytes + more > this.#bytesMax) return false;
    for (const other of this.#views) {
      if (this.bytes + more <= this.#bytesMax) return true;
      if (other !== view && !other.isBusy) this.forget(other);
    }
    return this.bytes + more <= this.#bytesMax;
  }

  forget(view: VectorView): void {
    this.#views.delete(view);
    view.clear();
  }
}

export interface VectorViewsOptions {
  readonly runtime: Pick<Runtime, 'random' | 'after' | 'soon' | 'monotonicMs'>;
  readonly memory: VectorMemory;
  /** The partition's current LSN. All later changes must be passed to `note`. */
  readonly start: Lsn;
  /** The number of items in the partition, which bounds the size of a view. */
  readonly itemCount: () => number;
}

/** The views of one partition, one for each indexed path. */
export class VectorViews {
  readonly #options: VectorViewsOptions;
  readonly #changes: ChangeHistory;
  readonly #views = new Map<string, VectorView>();

  constructor(options: VectorViewsOptions) {
    this.#options = options;
    this.#changes = new ChangeHistory(options);
  }

  /** Records that the entry at `lsn` changed an item, which had the number `before` and now has `after`. */
  note(lsn: Lsn, before: Incarnation | undefined, after: Incarnation | undefined): void {
    if (before !== undefined) this.#changes.add(lsn, before);
    if (after !== undefined && after !== before) this.#changes.add(lsn, after);
  }

  /** Undefined when there is no room for the vectors, or too much changed since the source was opened. */
  nearest(
    source: VectorSource,
    embedding: VectorEmbedding,
    request: NearestRequest,
  ): Promise<Nearest | undefined> {
    const name = JSON.stringify(embedding);
    let view = this.#views.get(name);
    if (view === undefined) {
      view = new VectorView(embedding, this.#changes, this.#options);
      this.#views.set(name, view);
    }
    return view.nearest(source, request);
  }

  /** Frees the memory of all views. */
  close(): void {
    for (const view of this.#views.values()) this.#options.memory.forget(view);
    this.#views.clear();
  }
}

/**
 * The minimum number of changes to remember. A partition with more items remembers as many as it has items.
 */
const CHANGES_MIN = 65_536;

/** A bounded history of the item numbers that changed, in LSN order. */
class ChangeHistory {
  readonly #itemCount: () => number;
  #lsns: Lsn[] = [];
  #numbers: Incarnation[] = [];
  /** The history has every change after this LSN. */
  #start: Lsn;

  constructor({ start, itemCount }: Pick<VectorViewsOptions, 'start' | 'itemCount'>) {
    this.#start = start;
    this.#itemCount = itemCount;
  }

  add(lsn: Lsn, number: Incarnation): void {
    this.#lsns.push(lsn);
    this.#numbers.push(number);
    const max = Math.max(CHANGES_MIN, this.#itemCount());
    if (this.#lsns.length <= 2 * max) return;
    this.#start = this.#lsns[max - 1] as Lsn;
    this.#lsns = this.#lsns.slice(max);
    this.#numbers = this.#numbers.slice(max);
  }

  /** Numbers that changed after `from`, up to `to`; undefined when that is too long ago. */
  between(from: Lsn, to: Lsn): Set<Incarnation> | undefined {
    if (from < this.#start) return undefined;
    const numbers = new Set<Incarnation>();
    for (let place = this.#lsns.length - 1; place >= 0; place--) {
      const lsn = this.#lsns[place] as Lsn;
      if (lsn <= from) break;
      if (lsn <= to) numbers.add(this.#numbers[place] as Incarnation);
    }
    return numbers;
  }
}

/** Items per read while a view is built or updated. Each may have several kilobytes. */
const CHUNK = 32;
/** Bytes of items parsed between two yields: about half a millisecond. */
const PIECE_BYTES = 65_536;
/** Vectors inserted into the graph between two yields: about two milliseconds of work. */
const WORK_SLICE = 1;
const WORK_PAUSE_MS = 1;
/** Graph building runs for this share of the time that it has waited behind searches. */
const WORK_SHARE = 0.25;

/** The vectors at one path. */
class VectorView {
  readonly #embedding: VectorEmbedding;
  readonly #changes: ChangeHistory;
  readonly #options: VectorViewsOptions;
  readonly #turns: CooperativeScheduler;
  #index: VectorIndex | undefined;
  /** The LSN up to which the index reflects the items. */
  #position: Lsn = 0;
  /** The tail of the queue that serializes searches and graph building. */
  #turn: Promise<unknown> = Promise.resolve();
  #waiting = 0;
  /** The bytes reserved while the index is being built. */
  #reserved = 0;
  #isWorking = false;

  constructor(embedding: VectorEmbedding, changes: ChangeHistory, options: VectorViewsOptions) {
    this.#embedding = embedding;
    this.#changes = changes;
    this.#options = options;
    this.#turns = new CooperativeScheduler(options.runtime);
  }

  get bytes(): number {
    return this.#index?.bytes ?? this.#reserved;
  }

  /** Whether a query is using the view or waiting for it. */
  get isBusy(): boolean {
    return this.#waiting > 0;
  }

  clear(): void {
    this.#index = undefined;
  }

  nearest(source: VectorSource, request: NearestRequest): Promise<Nearest | undefined> {
    this.#waiting++;
    const answer = this.#turn
      .then(() => this.#nearest(source, request))
      .finally(() => {
        this.#waiting--;
      });
    this.#turn = answer.catch(() => undefined);
    return answer;
  }

  async #nearest(source: VectorSource, request: NearestRequest): Promise<Nearest | undefined> {
    const index = await this.#broughtTo(source).catch((error: unknown) => {
      // The system refused memory: WebAssembly reserves more address space than `ulimit -v` may allow.
      if (!(error instanceof RangeError)) throw error;
      this.#options.memory.forget(this);
      return undefined;
    });
    if (index === undefined) return undefined;
    const later = this.#changes.between(source.lsn, this.#position);
    if (later === undefined) return undefined;
    this.#workOn(index);
    const { members } = request;
    const searching = index.nearestSteps(request.vector, { ...request, count: request.count + later.size });
    const found = await finishInTurns(searching, this.#turns.begin());
    const numbers = found.numbers.filter((number) => !later.has(number));
    for (const number of later) if (members?.has(number) !== false) numbers.push(number);
    return { numbers, isComplete: found.isComplete };
  }

  /** Builds or updates the index so that it is no older than the source. Undefined if it does not fit. */
  async #broughtTo(source: VectorSource): Promise<VectorIndex | undefined> {
    const { memory } = this.#options;
    const changed = this.#index && this.#changes.between(this.#position, source.lsn);
    // One time slice for all chunks: a slice that restarted with each chunk would never run out.
    const turn = this.#turns.begin();
    if (this.#index !== undefined && changed !== undefined) {
      await this.#read(source, this.#index, [...changed], turn);
      this.#position = Math.max(this.#position, source.lsn);
    } else {
      await this.#build(source, turn);
    }
    if (this.#index === undefined || memory.reserve(this, 0)) return this.#index;
    memory.forget(this);
    return undefined;
  }

  async #build(source: VectorSource, turn: () => Promise<void>): Promise<void> {
    const { memory, runtime, itemCount } = this.#options;
    const { dimensions, dataType, distanceFunction, indexType } = this.#embedding;
    this.clear();
    const kind = { dimensions, dataType, distanceFunction, isApproximate: indexType === 'diskANN' };
    const bytes = itemCount() * VectorIndex.bytesPerItem(kind);
    if (!memory.reserve(this, bytes)) return;
    this.#reserved = bytes;
    const index = new VectorIndex({ ...kind, random: () => runtime.random() });
    const cursor = source.scanNumbers({});
    try {
      for (;;) {
        const numbers = await cursor.next(CHUNK);
        await turn();
        await this.#read(source, index, numbers, turn);
        if (numbers.length < CHUNK) break;
      }
      for (const numbers of source.expiredNumbers(CHUNK)) await this.#read(source, index, numbers, turn);
    } finally {
      this.#reserved = 0;
      await cursor.close();
    }
    this.#index = index;
    this.#position = source.lsn;
  }

  /** Sets the index's vectors for these numbers to those that the source has. */
  async #read(
    source: VectorSource,
    index: VectorIndex,
    numbers: readonly Incarnation[],
    turn: () => Promise<void>,
  ): Promise<void> {
    for (let place = 0; place < numbers.length; place += CHUNK) {
      const chunk = numbers.slice(place, place + CHUNK);
      const items = await source.loadWithExpired(chunk);
      let bytes = 0;
      for (let i = 0; i < chunk.length; i++) {
        const item = items[i];
        index.set(chunk[i] as Incarnation, item && this.#vectorOf(item.text));
        bytes += item?.text.length ?? 0;
        if (bytes < PIECE_BYTES) continue;
        await turn();
        bytes = 0;
      }
      await turn();
    }
  }

  #vectorOf(text: Buffer): readonly number[] | undefined {
    let value: Json | undefined = parseBody(text);
    for (const name of this.#embedding.path) {
      if (typeof value !== 'object' || value === null || Array.isArray(value)) return undefined;
      value = Object.hasOwn(value, name) ? value[name] : undefined;
    }
    return readVector(value);
  }

  /** Inserts the pending vectors into the graph in the background, a little at a time. */
  #workOn(index: VectorIndex): void {
    const { runtime } = this.#options;
    if (this.#isWorking || !index.hasWork) return;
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
    const untilMs = startMs + WORK_SHARE * (startMs - dueMs);
    do {
      if (this.#index !== index) break;
      index.work(WORK_SLICE);
      await turn();
    } while (index.hasWork && runtime.monotonicMs() < untilMs);
    this.#isWorking = false;
    if (this.#index === index) this.#workOn(index);
  }
}
