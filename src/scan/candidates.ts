/**
 * Turns an access path (a tree of index lookups) into the numbers of the items worth loading, always in
 * ascending order. So rows come in insertion order whichever index found them, and a page can resume after
 * the previous page's last number.
 *
 * The *postings* (index entries) of one value are stored in that order, and are streamed. Those of ranges and
 * intersections are not, so they are *gathered*: read whole and sorted, up to a limit. A condition beyond
 * that limit probably matches so many items that a filtered scan of all items soon fills a page.
 * `SampledCandidates` starts such a scan, and gathers after all if few items match.
 */
import type { Access } from './access.ts';
import {
  type CandidateScope,
  type Gathered,
  gatherCandidates,
  gatherMax,
  valuesPerLoad,
} from './gathering.ts';
import {
  GatheredNumbers,
  MergedNumbers,
  NO_NUMBERS,
  type NumberStream,
  pointNumbers,
  rankOf,
} from './number-stream.ts';
import type { PostingMeter } from './posting-meter.ts';
import type { ItemNumber } from './source.ts';

/**
 * Turns an access path into the item numbers worth loading, always in ascending order. So rows come in
 * insertion order whichever index found them, and a page can resume after the previous page's last number.
 *
 * Ranges and unions are not stored in that order, so they are gathered and sorted, up to a limit. A condition
 * beyond that limit matches so many items that a filtered scan of all items soon fills a page.
 */
export interface Candidates {
  readonly numbers: NumberStream;
  /** Whether all the numbers of the latest batch satisfy the condition. */
  readonly isExact: boolean;
  /** Whether every candidate lies in the requested partition key range. */
  readonly isConfined: boolean;
  /**
   * The list of candidates, if it was gathered, or `many` if it was too long. Later pages can reuse either.
   */
  readonly gathered?: Gathered | 'many';
  /**
   * Reports how many of the latest numbers were loaded, and how many matched. This may switch the strategy.
   */
  observe?(loaded: number, kept: number): void;
}

/** The gathering limit for a query that reads all matches, and so cannot stop at a full page. */
const GATHER_WHOLE_MAX = 1_000_000;
/** Up to this many postings are always gathered, before any item is read. */
const GATHER_CHEAPLY_MAX = 2_048;
/** After `SAMPLE_SIZE` items, gathering is tried if fewer than one in `SAMPLE_KEPT_SHARE` matched. */
const SAMPLE_SIZE = 128;
const SAMPLE_KEPT_SHARE = 16;
/** If gathering exceeds its limit, it is tried again after this many times as many items were read. */
const NEXT_SAMPLE = 4;
/** Testing an index's values may cost this many times as much as the items read so far. */
const VALUES_BUDGET = 4;
/** A union of more equalities than this is gathered, not merged as streams. */
const MERGE_MAX = 16;

export async function chooseCandidates(
  scope: CandidateScope,
  known?: Candidates['gathered'],
): Promise<Candidates> {
  const { access, epkRange } = scope;
  if (known === 'many') return new SampledCandidates(scope);
  if (known !== undefined) return listed(known, scope.after);
  if (access.kind === 'nothing') return { numbers: NO_NUMBERS, isExact: true, isConfined: true };
  if (access.kind === 'everything')
    return { numbers: allNumbers(scope), isExact: access.isExact, isConfined: true };
  if (epkRange === undefined) {
    const stream = orderedStream(scope, access);
    if (stream !== undefined) return { numbers: stream, isExact: access.isExact, isConfined: true };
  }
  const gathered = await gatherCandidates(
    scope,
    scope.isWhole === true ? GATHER_WHOLE_MAX : GATHER_CHEAPLY_MAX,
  );
  return gathered === undefined ? new SampledCandidates(scope) : listed(gathered);
}

/** Candidates that were gathered before; only those above `after`. */
export function listed(gathered: Gathered, after: ItemNumber = -1): Candidates {
  const place = after < 0 ? 0 : rankOf(gathered.numbers, after + 1, 0);
  return { ...gathered, gathered, numbers: new GatheredNumbers(gathered.numbers.subarray(place)) };
}

/** Whether choosing candidates may involve gathering, which can be expensive. */
export function mayGather({ access, epkRange }: Pick<CandidateScope, 'access' | 'epkRange'>): boolean {
  if (access.kind === 'everything' || access.kind === 'nothing') return false;
  return epkRange !== undefined || access.kind !== 'scan' || !access.isPoint;
}

/** The fallback when indexes are not selective enough: an ordered superset, which the caller must filter. */
function filteredStream(scope: CandidateScope): NumberStream {
  const { access, epkRange } = scope;
  if (epkRange === undefined && access.kind === 'and') {
    for (const term of access.terms) {
      const stream = orderedStream(scope, term);
      if (stream !== undefined) return stream;
    }
  }
  return allNumbers(scope);
}

/**
 * An adaptive strategy for conditions with many postings. It reads items in order and watches how many match.
 * If most do, the page is full before gathering would have ended. If few do, it gathers the remaining
 * candidates after all; if those exceed the limit, it keeps scanning.
 */
class SampledCandidates implements Candidates, NumberStream {
  readonly isConfined: boolean;
  readonly #scope: CandidateScope;
  #stream: NumberStream;
  #isExact = false;
  #isDecided = false;
  #gathered: Gathered | 'many' = 'many';
  #sampleSize = SAMPLE_SIZE;
  #last: ItemNumber;
  #observed = 0;
  #kept = 0;

  constructor(scope: CandidateScope) {
    this.#scope = scope;
    this.isConfined = scope.testsKeys !== true;
    this.#last = scope.after;
    this.#stream = filteredStream(scope);
  }

  get numbers(): NumberStream {
    return this;
  }

  get isExact(): boolean {
    return this.#isExact;
  }

  get gathered(): Gathered | 'many' {
    return this.#gathered;
  }

  observe(loaded: number, kept: number): void {
    this.#observed += loaded;
    this.#kept += kept;
  }

  async next(count: number): Promise<ItemNumber[]> {
    if (!this.#isDecided && this.#observed >= this.#sampleSize) await this.#decide();
    const numbers = await this.#stream.next(this.#isDecided ? count : Math.min(count, SAMPLE_SIZE));
    this.#last = numbers[numbers.length - 1] ?? this.#last;
    return numbers;
  }

  async #decide(): Promise<void> {
    const isWorthwhile = this.#kept * SAMPLE_KEPT_SHARE < this.#observed;
    const valuesMax = this.#observed * VALUES_BUDGET * valuesPerLoad(this.#scope.meter);
    const scope = { ...this.#scope, after: this.#last, valuesMax };
    this.#isDecided = !isWorthwhile;
    this.#sampleSize = this.#observed * NEXT_SAMPLE;
    if (!isWorthwhile) return;
    const gathered = await scope.meter.attempt(async () => {
      const found = await gatherCandidates(scope, gatherMax(this.#observed));
      this.#isDecided = found !== undefined;
      // Candidates outside the key range would violate `isConfined`.
      return found?.isConfined === true || !this.isConfined ? found : undefined;
    });
    if (gathered === undefined) return;
    await this.#stream.close();
    this.#stream = new GatheredNumbers(gathered.numbers);
    this.#isExact = gathered.isExact;
    this.#gathered = gathered;
  }

  close(): Promise<void> {
    return this.#stream.close();
  }
}

function allNumbers({ source, epkRange, after, meter, isBare }: CandidateScope): NumberStream {
  const cursor = source.scanNumbers({
    ...(isBare === true ? { isBare } : {}),
    ...(epkRange === undefined ? {} : { epkRange }),
    ...(after < 0 ? {} : { after }),
  });
  return new MeteredNumbers(cursor, meter);
}

class MeteredNumbers implements NumberStream {
  readonly #stream: NumberStream;
  readonly #meter: PostingMeter;

  constructor(stream: NumberStream, meter: PostingMeter) {
    this.#stream = stream;
    this.#meter = meter;
  }

  async next(count: number): Promise<ItemNumber[]> {
    const numbers = await this.#stream.next(count);
    await this.#meter.read(numbers.length);
    return numbers;
  }

  close(): Promise<void> {
    return this.#stream.close();
  }
}

/** A stream for an access that the index stores in item number order; undefined for any other. */
function orderedStream(scope: CandidateScope, access: Access): NumberStream | undefined {
  const { source, after, meter } = scope;
  if (access.kind === 'scan' && access.isPoint) {
    return new MeteredNumbers(pointNumbers(source, access, after), meter);
  }
  if (access.kind !== 'or' || access.terms.length > MERGE_MAX) return undefined;
  const isPoints = access.terms.every((term) => term.kind === 'scan' && term.isPoint);
  if (!isPoints) return undefined;
  const streams = access.terms.map((term) => orderedStream(scope, term));
  return new MergedNumbers(streams.filter((stream) => stream !== undefined));
}
