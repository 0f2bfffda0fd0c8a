/**
 * ORDER BY several properties. Each pass finds the first rows after the previous position. A composite index
 * gives them in order. Without a usable one, or if few items match, a pass reads all candidates and keeps
 * only the first ones, so memory is bounded however many match.
 */
import { placesOf } from '../../../index/index.ts';
import {
  type Access,
  chooseCandidates,
  gatherForOrder,
  isLossy,
  type SortPosition,
  type SourceItem,
  walkBudget,
} from '../../../scan/index.ts';
import { packPlaces, type SortedRest, unpackPlaces } from '../../binder/order-key.ts';
import type { CompositeScan } from '../../planner/plan.ts';
import type { Continuation, OrderPosition } from '../continuation.ts';
import type { QueryPage } from '../execute-options.ts';
import type { Execution } from '../execution.ts';
import { ENTRY_BYTES, sizeOf } from '../query-memory.ts';
import { loadCandidates } from '../sifted-load.ts';
import { type CompositeWalk, readCompositePass } from './composite-pass.ts';
import { KNOWN_MAX, knownItems, marksOf } from './known-items.ts';
import {
  comparator,
  ITEMS_BYTES_MAX,
  isConsumed,
  KEYS_BYTES_MAX,
  type ResumePosition,
  type SortedItem,
  textBytes,
} from './resume-position.ts';

/** Items kept in a pass, at least and at most. */
const KEPT_MIN = 1_024;
const KEPT_MAX = 4_096;

/** One page in the order of all terms. Ties are ordered by item number, descending if the first term is. */
export async function executeSorted(
  execution: Execution,
  { access, composite }: { readonly access: Access; readonly composite: CompositeScan | undefined },
  start: Continuation,
  resume: SortPosition | undefined,
): Promise<QueryPage> {
  const { page } = execution;
  const { hasToReplay } = execution.carried;
  /** The last items up to the current position, in order. */
  let known = await knownItems(execution, start);
  let last = placeOf(execution, start, known.at(-1));
  let rest: SortedRest | undefined = execution.carried.state?.sorted;
  if (resume !== undefined && (last === undefined || !isConsumed(execution, resume, last)))
    [last, known, rest] = [placeOf(execution, start, resume), [resume], undefined];
  // Without a carry-over, DISTINCT must read the earlier pages' items again to learn which rows they gave.
  const replayTo = hasToReplay ? last : undefined;
  if (hasToReplay) [last, known] = [undefined, []];
  const keptMax = execution.rows.isDistinct ? KEPT_MAX : Math.max(KEPT_MIN, Math.min(KEPT_MAX, page.missing));
  let walk = composite && (await chooseWalk(execution, access, composite));
  for (;;) {
    if (rest === undefined && walk !== undefined) {
      const pass = { ...walk, last, want: Math.max(1, Math.min(keptMax, page.missing)) };
      rest = await execution.meter.attempt(() => readCompositePass(execution, pass));
      if (rest === undefined) walk = undefined;
    }
    rest ??= await readPass(execution, access, last, keptMax);
    const consumed = await offerAll(execution, rest.items, replayTo);
    known = [...known, ...rest.items.slice(Math.max(0, consumed - KNOWN_MAX), consumed)].slice(-KNOWN_MAX);
    if (consumed > 0) last = placeOf(execution, start, known.at(-1));
    rest = { items: rest.items.slice(consumed), isAll: rest.isAll };
    if (page.isClosed || rest.items.length > 0 || rest.isAll) break;
    rest = undefined;
  }
  if (!page.isFull) return execution.finish(undefined);
  const after = last?.number ?? -1;
  const order =
    last === undefined ? {} : { order: last.keys === undefined ? start.order : positionOf(known) };
  const left =
    rest === undefined || (rest.items.length === 0 && !rest.isAll) ? {} : { sorted: withoutTexts(rest) };
  return execution.finish(execution.continuationAt({ after, ...order }, undefined, left));
}

/** How to read the composite index; undefined if so few items match that sorting them costs less. */
async function chooseWalk(
  { source, epkRange, meter, wanted }: Execution,
  access: Access,
  scan: CompositeScan,
): Promise<CompositeWalk | undefined> {
  const entriesMax = Number.POSITIVE_INFINITY;
  if ((scan.isExact || access.kind === 'everything') && epkRange === undefined) return { scan, entriesMax };
  const scope = { source, access, epkRange, after: -1, meter };
  const read = { index: { pathId: scan.index.id, range: scan.range }, wanted };
  const members = await gatherForOrder(scope, read);
  if (members === undefined) return { scan, entriesMax };
  const budget = walkBudget(scope, read, members);
  return budget === 0 ? undefined : { scan, members, entriesMax: budget };
}

/** Drops the items' texts for the carry-over, and keeps only their small sort positions. */
function withoutTexts({ items, isAll }: SortedRest): SortedRest {
  let bytes = 0;
  const places = items.map(({ number, keys }) => {
    bytes += ENTRY_BYTES;
    for (const key of keys) if (key !== undefined) bytes += sizeOf(key);
    return { number, keys };
  });
  return { items: places, isAll, bytes };
}

/** The position of the `known` item or, without one, the possibly lossy position in the continuation. */
function placeOf(
  { compiled }: Execution,
  { after, order }: Continuation,
  known: SortPosition | undefined,
): ResumePosition | undefined {
  if (known !== undefined) return { number: known.number, keys: known.keys, places: placesOf(known.keys) };
  const places = order && unpackPlaces(order.value, compiled.order.length);
  return places && { number: after, places, keys: undefined };
}

/** The continuation position of the last item. If its values are lossy, it names the preceding items too. */
function positionOf(known: readonly SortPosition[]): OrderPosition {
  const places = placesOf(known.at(-1)?.keys ?? []);
  const { rank, before } = marksOf(known);
  const position = { value: packPlaces(places), rank };
  return places.some(isLossy) ? { ...position, before } : position;
}

/** Reads all candidates, and returns the first `keptMax` items after `last`, in order. */
async function readPass(
  execution: Execution,
  access: Access,
  last: ResumePosition | undefined,
  keptMax: number,
): Promise<SortedRest> {
  const { source, epkRange, meter, compiled, frame } = execution;
  const { order } = compiled;
  const scope = { source, access, epkRange, after: -1, meter, isWhole: true };
  const candidates = await chooseCandidates(scope);
  const compare = comparator(execution);
  let kept: SortedItem[] = [];
  let bytes = 0;
  let keysBytes = 0;
  let isAll = true;
  // Collect twice as many as needed and drop the worse half: cheaper than a heap, and the result is sorted.
  const shrink = async () => {
    const sorted = await meter.sort(kept, compare);
    kept = [];
    bytes = 0;
    keysBytes = 0;
    for (const one of sorted) {
      const ofKeys = textBytes(one.keys);
      if (kept.length === keptMax || (kept.length > 0 && keysBytes + ofKeys > KEYS_BYTES_MAX)) break;
      kept.push(one);
      keysBytes += ofKeys;
      bytes += one.item?.text.length ?? 0;
    }
    isAll &&= kept.length === sorted.length;
  };
  try {
    for (;;) {
      const want = execution.nextChunk(false);
      const numbers = await candidates.numbers.next(want);
      let hits = 0;
      for (const item of await loadCandidates(execution, numbers, candidates.isExact)) {
        if (item === undefined) continue;
        const known = { isExact: candidates.isExact, isConfined: candidates.isConfined, isParsed: true };
        const evaluated = execution.evaluate(() =>
          execution.admit(item, known) ? order.map((key) => key.evaluate(frame)) : undefined,
        );
        const keys = evaluated instanceof Promise ? await evaluated : evaluated;
        if (execution.pacing.isPauseDue) await execution.pause();
        if (keys === undefined) continue;
        hits++;
        const { number } = item;
        if (last !== undefined && isConsumed(execution, { number, keys }, last)) continue;
        bytes += item.text.length;
        kept.push({ number, keys, item: bytes <= ITEMS_BYTES_MAX ? item : undefined });
        keysBytes += textBytes(keys);
        if (kept.length >= 2 * keptMax || keysBytes > 2 * KEYS_BYTES_MAX) await shrink();
      }
      candidates.observe?.(numbers.length, hits);
      if (numbers.length < want) break;
    }
  } finally {
    await candidates.numbers.close();
  }
  await shrink();
  return { items: kept, isAll };
}

/** Adds the items' rows to the page, and returns how many items were consumed. */
async function offerAll(
  execution: Execution,
  sorted: readonly SortedItem[],
  replayTo: ResumePosition | undefined,
): Promise<number> {
  const known = { isExact: true, isConfined: true };
  /** Items that had to be loaded again; `place` is the index of the next one. */
  let loaded: readonly (SourceItem | undefined)[] = [];
  let place = 0;
  for (let i = 0; i < sorted.length; i++) {
    const { number, keys, item } = sorted[i] as SortedItem;
    if (execution.page.isClosed) return i;
    execution.rows.isReplaying = replayTo !== undefined && isConsumed(execution, { number, keys }, replayTo);
    if (item === undefined && place >= loaded.length) {
      const coming = sorted.slice(i, i + execution.nextChunk(true)).filter((one) => one.item === undefined);
      loaded = await execution.load(coming.map((one) => one.number));
      place = 0;
    }
    let outcome = execution.offer(item ?? loaded[place++], known);
    while (outcome === 'busy') {
      await execution.pause();
      outcome = execution.goOn();
    }
    if (outcome === 'refused') return i;
    if (execution.pacing.isPauseDue) await execution.pause();
  }
  return sorted.length;
}
