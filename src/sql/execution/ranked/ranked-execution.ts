/**
 * Executes ORDER BY a score: a vector distance or a full-text score. No index has that order, so the first
 * page ranks the best items in memory:
 * - For vectors, a vector index proposes the nearest items. The search is widened if filters leave too few.
 * - For text, only the items with one of the words can score above 0, and the full-text index lists those.
 * - Without a usable index, every candidate is scored.
 *
 * Later pages continue in the cached ranking, and compute it again if it was evicted. Vector scores are
 * always computed from the items; for text scores see `text-scores.ts`.
 */
import { WeightedCache } from '../../../base/index.ts';
import { readVector } from '../../../index/index.ts';
import {
  type Access,
  chooseCandidates,
  estimateAccess,
  GATHER_MAX,
  gatherCandidates,
  type ItemNumber,
  intersection,
  type QuerySource,
  union,
  VALUES_PER_LOAD,
} from '../../../scan/index.ts';
import type { Ranking, TextSearch, VectorSearch } from '../../binder/ranking.ts';
import { embeddingAt } from '../../functions/search-functions.ts';
import { bindCondition } from '../../planner/plan.ts';
import type { Continuation } from '../continuation.ts';
import type { ComparedVectors, QueryPage } from '../execute-options.ts';
import type { Execution } from '../execution.ts';
import { ENTRY_BYTES } from '../query-memory.ts';
import { comparedVectors, NONE_COMPARED } from './compared-vectors.ts';
import { RankedLoader } from './ranked-loader.ts';
import { scoresFromIndex } from './text-scores.ts';

interface Known {
  readonly isExact: boolean;
  readonly isConfined: boolean;
}

interface Ranked {
  readonly numbers: Float64Array;
  readonly vectors: ComparedVectors;
}

/** Assumes nothing about an item, so `admit` tests both its key range and the condition. */
const UNKNOWN: Known = { isExact: false, isConfined: false };

/** With up to this many candidates per wanted row, all are scored: the vector index would save little. */
const FEW_PER_ROW = 4;
const FEW_MIN = 64;
/** The limit on candidates gathered from a full-text index. Beyond it, scoring all items is cheaper. */
const WORDS_MAX = 500_000;
const LIST_CHUNK = 1_024;
/** The factor by which a vector search is widened when filters left too few rows. */
const WIDENING = 4;

/** Rankings that later pages may continue, keyed by a random name and weighted by their length. */
const rankings = new WeightedCache<string, { readonly text: string; readonly numbers: Float64Array }>(
  500_000,
);
const NAME_BYTES = 8;

/** One page of a query that orders by a score. Ties are ordered by item number. */
export async function executeRanked(
  execution: Execution,
  access: Access,
  ranking: Ranking,
  start: Continuation,
): Promise<QueryPage> {
  const { page } = execution;
  const consumed = start.order?.rank ?? 0;
  const name = start.order?.value ?? newName(execution);
  // Under DISTINCT any number of items may yield the same row.
  const count = execution.rows.isDistinct ? Number.POSITIVE_INFINITY : consumed + page.skip + page.take;
  const loader = new RankedLoader(execution);
  const { numbers, vectors } =
    remembered(execution, name) ?? (await rank(execution, access, ranking, count, loader));
  const end = await offerAll(execution, numbers, consumed, loader);
  // Here we know whether rows remain, so we avoid an empty last page. Some clients would ask for ever after
  // one.
  if (!page.isFull || end >= numbers.length) return { ...execution.finish(undefined), vectors };
  rankings.set(nameText(name), { text: execution.compiled.text, numbers }, numbers.length + 50);
  const order = { value: name, rank: end };
  const continuation = execution.continuationAt({ after: numbers[end - 1] ?? -1, order });
  return { ...execution.finish(continuation), vectors };
}

function newName({ frame }: Execution): Buffer {
  const name = Buffer.alloc(NAME_BYTES);
  for (let i = 0; i < NAME_BYTES; i += 4) {
    name.writeUInt32BE(Math.floor(frame.environment.random() * 2 ** 32), i);
  }
  return name;
}

function nameText(name: Buffer): string {
  return name.toString('latin1');
}

function remembered({ compiled }: Execution, name: Buffer): Ranked | undefined {
  const known = rankings.get(nameText(name));
  return known?.text === compiled.text ? { numbers: known.numbers, vectors: NONE_COMPARED } : undefined;
}

/** Adds the rows of `numbers` from the index `from`; returns the index after the last item consumed. */
async function offerAll(
  execution: Execution,
  numbers: Float64Array,
  from: number,
  loader: RankedLoader,
): Promise<number> {
  let place = execution.carried.hasToReplay ? 0 : from;
  while (place < numbers.length && !execution.page.isClosed) {
    const chunk = Array.from(numbers.subarray(place, place + execution.nextChunk(true)));
    for (const item of await loader.load(chunk)) {
      execution.rows.isReplaying = place < from;
      // The item may have changed since it was ranked, on an earlier page.
      let outcome = execution.offer(item, UNKNOWN);
      while (outcome === 'busy') {
        await execution.pause();
        outcome = execution.goOn();
      }
      if (outcome === 'refused') return place;
      if (execution.pacing.isPauseDue) await execution.pause();
      place++;
    }
  }
  return place;
}

/** The first `count` rows by score. */
async function rank(
  execution: Execution,
  access: Access,
  ranking: Ranking,
  count: number,
  loader: RankedLoader,
): Promise<Ranked> {
  if (count <= 0 || access.kind === 'nothing')
    return { numbers: new Float64Array(0), vectors: NONE_COMPARED };
  const isDescending = await execution.evaluate(() => ranking.isDescending(execution.frame));
  const scored = new ScoredItems(execution, ranking, isDescending, count, loader);
  const { vector, texts } = ranking;
  const { meter } = execution;
  const isIndexed =
    vector !== undefined && (await meter.attempt(() => rankByIndex(execution, access, vector, scored)));
  if (isIndexed) return scored.ranked();
  const seen = texts && (await rankByWords(execution, access, texts, scored));
  await rankAll(execution, access, scored, seen && { seen, isEnough: () => scored.isFull });
  return scored.ranked();
}

/**
 * Scores the items that a full-text index finds, and returns those with a score above 0; undefined if the
 * index cannot be used. All other items score 0, so only the first few of them are needed.
 */
async function rankByWords(
  execution: Execution,
  access: Access,
  texts: TextSearch,
  scored: ScoredItems,
): Promise<ReadonlySet<ItemNumber> | undefined> {
  const { source, epkRange, meter, frame } = execution;
  const having = bindCondition(texts.words, source.indexer, frame);
  if (having.kind === 'everything') return undefined;
  const seen = new Set<ItemNumber>();
  if (having.kind === 'nothing') return seen;
  const scope = {
    source,
    epkRange,
    after: -1,
    meter,
    access: intersection([access, withOneWord(having, source)]),
    // Loading an item costs more than usual here, because its whole text is tokenized.
    postingsPerLoad: VALUES_PER_LOAD,
  };
  const gathered = await gatherCandidates(scope, WORDS_MAX);
  if (gathered === undefined) return undefined;
  // A candidate may lack the phrases, but without another condition it is still a row.
  const isExact = gathered.isExact || (access.kind === 'everything' && access.isExact);
  const scores = await meter.attempt(() => scoresFromIndex(execution, texts, { ...gathered, isExact }));
  if (scores !== undefined) {
    await scored.addScores(gathered.numbers, scores, seen);
    return seen;
  }
  for (let place = 0; place < gathered.numbers.length; place += LIST_CHUNK) {
    const numbers = Array.from(gathered.numbers.subarray(place, place + LIST_CHUNK));
    await scored.add(numbers, gathered, seen);
  }
  return seen;
}

/**
 * Replaces each phrase's intersection by the scan of its rarest word. Scoring reveals which texts contain the
 * phrase, so a superset is enough.
 */
function withOneWord(having: Access, source: QuerySource): Access {
  switch (having.kind) {
    case 'and': {
      const most = having.terms.map((term) => estimateAccess(source, term).atMost);
      return withOneWord(having.terms[most.indexOf(Math.min(...most))] as Access, source);
    }
    case 'or':
      return union(having.terms.map((term) => withOneWord(term, source)));
    case 'scan':
      return { ...having, isExact: true };
    default:
      return having;
  }
}

/** The items that an index did not return. They all rank equally, in the order of their numbers. */
interface Remainder {
  readonly seen: ReadonlySet<ItemNumber>;
  readonly isEnough: () => boolean;
}

async function rankAll(
  execution: Execution,
  access: Access,
  scored: ScoredItems,
  remainder: Remainder | undefined,
): Promise<void> {
  if (remainder?.isEnough()) return;
  const seen = remainder?.seen;
  const { source, epkRange, meter } = execution;
  const scope = { source, access, epkRange, after: -1, meter, isWhole: seen === undefined };
  const candidates = await chooseCandidates(scope);
  try {
    for (;;) {
      const want = execution.nextChunk(false);
      const numbers = await candidates.numbers.next(want);
      const fresh = seen === undefined ? numbers : numbers.filter((number) => !seen.has(number));
      const hits = await scored.add(fresh, candidates);
      candidates.observe?.(fresh.length, hits);
      if (numbers.length < want || remainder?.isEnough()) break;
    }
  } finally {
    await candidates.numbers.close();
  }
}

/** Ranks with a vector index; returns false if no index can serve the search. */
async function rankByIndex(
  execution: Execution,
  access: Access,
  search: VectorSearch,
  scored: ScoredItems,
): Promise<boolean> {
  const { source, epkRange, meter, frame } = execution;
  const vector = readVector(await execution.evaluate(() => search.vector(frame)));
  const options = await execution.evaluate(() => search.options(frame));
  if (vector === undefined || source.nearest === undefined) return false;
  if (!(await execution.evaluate(() => search.isNearestFirst(frame)))) return false;
  // The index is built for its policy's distance function, and cannot serve another one.
  const embedding = embeddingAt(frame.environment, search.path);
  if (embedding !== undefined && embedding.distanceFunction !== options.distanceFunction) return false;
  if (scored.countMax === Number.POSITIVE_INFINITY) return false;
  const isRestricted = access.kind !== 'everything' || epkRange !== undefined;
  const gathered = isRestricted
    ? await gatherCandidates({ source, access, epkRange, after: -1, meter }, GATHER_MAX)
    : undefined;
  if (gathered !== undefined && gathered.numbers.length <= Math.max(FEW_MIN, FEW_PER_ROW * scored.countMax)) {
    await scored.add(Array.from(gathered.numbers), gathered);
    return true;
  }
  const members = gathered && new Set(gathered.numbers);
  const request = {
    path: search.path,
    vector,
    beam: Math.ceil(scored.countMax * options.searchListSizeMultiplier),
    ...(members === undefined ? {} : { members }),
  };
  const [name, seen] = [nameText(newName(execution)), new Set<ItemNumber>()];
  scored.loader.keepNext();
  // An unindexed filter or expired items may leave too few results, so the search may have to widen.
  let count = scored.countMax;
  const isCertain = (await execution.evaluate(() => search.bruteForce(frame))) === true;
  let isExact = isCertain || members !== undefined;
  for (;;) {
    const found = await source.nearest({ count, isExact, isCertain, ticket: `${name} ${count}`, ...request });
    if (found === undefined) return false;
    if (found.isPending) {
      await execution.pause();
      continue;
    }
    if (embedding !== undefined)
      scored.vectors = comparedVectors(embedding, found.vectorCount ?? 0, { ...request, isCertain });
    const fresh = found.numbers.filter((number) => !seen.has(number));
    for (const number of fresh) seen.add(number);
    await scored.add(fresh, gathered ?? UNKNOWN);
    if (scored.isFull) return true;
    if (found.isComplete) {
      // The index does not know the items without a vector.
      await rankAll(execution, access, scored, { seen, isEnough: () => scored.hasAllRows });
      return true;
    }
    count *= WIDENING;
    isExact = true;
  }
}

/** The `countMax` best of the items scored so far. */
class ScoredItems {
  /** What a vector index has compared to propose the items. */
  vectors = NONE_COMPARED;
  readonly countMax: number;
  readonly loader: RankedLoader;
  readonly #execution: Execution;
  readonly #ranking: Ranking;
  /** The first rows without a score, by number. */
  readonly #unscored: ItemNumber[] = [];
  readonly #compare: (a: Scored, b: Scored) => number;
  #best: Scored[] = [];
  #takenFor = 0;

  constructor(
    execution: Execution,
    ranking: Ranking,
    isDescending: boolean,
    countMax: number,
    loader: RankedLoader,
  ) {
    this.loader = loader;
    this.#execution = execution;
    this.countMax = countMax;
    this.#ranking = ranking;
    const sign = isDescending ? -1 : 1;
    this.#compare = (a, b) => sign * (a.score - b.score) || a.number - b.number;
  }

  get isFull(): boolean {
    return this.#best.length >= this.countMax;
  }

  /** Like `isFull`, but rows without a score count too. */
  get hasAllRows(): boolean {
    return this.#best.length + this.#unscored.length >= this.countMax;
  }

  /**
   * Scores the items that match, and returns their number. If `positive` is given, only items with a score
   * above 0 are kept, and they are added to it.
   */
  async add(numbers: readonly ItemNumber[], known: Known, positive?: Set<ItemNumber>): Promise<number> {
    const execution = this.#execution;
    let hits = 0;
    for (let place = 0; place < numbers.length; place += execution.pacing.chunkMax) {
      for (const item of await this.loader.load(numbers.slice(place, place + execution.pacing.chunkMax))) {
        if (item === undefined) continue;
        const { isExact, isConfined } = known;
        const evaluated = execution.evaluate(() =>
          execution.admit(item, { isExact, isConfined, isParsed: true })
            ? { score: this.#ranking.score(execution.frame) }
            : undefined,
        );
        const found = evaluated instanceof Promise ? await evaluated : evaluated;
        if (execution.pacing.isPauseDue) await execution.pause();
        if (found === undefined) continue;
        hits++;
        const { score } = found;
        if (score === undefined && positive === undefined) this.#keepUnscored(item.number);
        if (typeof score !== 'number' || (positive !== undefined && score <= 0)) continue;
        positive?.add(item.number);
        this.#keep({ number: item.number, score });
      }
      // Collect twice as many as needed and drop the worse half: cheaper than a heap, and the result is
      // sorted.
      if (this.#best.length >= 2 * this.countMax) await this.#shrink();
    }
    return hits;
  }

  /** Like `add` with `positive`, for scores that were computed from the index. */
  async addScores(numbers: Float64Array, scores: Float64Array, positive: Set<ItemNumber>): Promise<void> {
    for (let place = 0; place < numbers.length; place++) {
      const score = scores[place] as number;
      if (score > 0) {
        const number = numbers[place] as ItemNumber;
        positive.add(number);
        this.#keep({ number, score });
      }
      if (place % LIST_CHUNK > 0) continue;
      if (this.#best.length >= 2 * this.countMax) await this.#shrink();
      await this.#execution.meter.worked(LIST_CHUNK);
    }
  }

  #keep(scored: Scored): void {
    this.#best.push(scored);
    if (this.#best.length <= this.#takenFor) return;
    this.#takenFor++;
    this.#execution.memory.take(ENTRY_BYTES);
  }

  #keepUnscored(number: ItemNumber): void {
    if (this.#unscored.length >= this.countMax) return;
    this.#execution.memory.take(ENTRY_BYTES);
    this.#unscored.push(number);
  }

  async #shrink(): Promise<void> {
    this.#best = await this.#execution.meter.sort(this.#best, this.#compare);
    if (this.#best.length > this.countMax) this.#best.length = this.countMax;
  }

  async ranked(): Promise<Ranked> {
    await this.#shrink();
    const numbers = new Float64Array(this.#best.map(({ number }) => number).concat(this.#unscored));
    return { numbers: numbers.slice(0, this.countMax), vectors: this.vectors };
  }
}

interface Scored {
  readonly number: ItemNumber;
  readonly score: number;
}
