/**
 * Reads an item's merge state: which version is visible, and whether anything else must still be kept.
 *
 * The state holds *siblings*, the puts that no later write has seen, best first. Usually there is one, and it
 * is the item. If the best is a patch, the item also gets the edits of the other patches of its *lineage*:
 * those that began at the same write, their *merge base*. A lineage's latest patches are its *lineage heads*.
 * Concurrent versions of a Cassandra row are instead joined cell by cell. register.ts defines the fields.
 */

import {
  asBuffer,
  assert,
  cloneJson,
  finish,
  type JsonObject,
  murmur3x64Steps,
  parseExact,
  type Steps,
  stringifyJson,
} from '../base/index.ts';
import { compareDots, type Dot, sameDot, unixMs, VersionVector } from '../causality/index.ts';
import {
  CELLS_PRIORITY,
  etagWithin,
  formatEtag,
  GRACE_SECONDS,
  joinItemSteps,
  ownTtl,
  retentionOf,
  SYSTEM_PROPERTIES,
  tombstoneSecondsOf,
  withSystemProperties,
} from '../resource/index.ts';
import {
  CREATION_ORIGIN,
  DIVISIBLE_BASE_MIN,
  initialValueOf,
  initialValuesOf,
  isCreationBase,
  linksOf,
  RANKED_BASE,
} from './creation.ts';
import type { ItemLinks, PendingInitialValue } from './edit-kinds.ts';
import { includesDeleted, initialValuesSeenBy, joinParts } from './lineage-parts.ts';
import type { Incarnation, Put } from './operation.ts';
import { applyPending, isSeenBy } from './pending-edit.ts';
import { losingCreates, rebased, withLiveCreates } from './ranked-creates.ts';
import { compareWinners } from './ranking.ts';
import type { Register, StoredPatch, StoredPut } from './register.ts';
import { isLargeBody, type Rehearsal, rehearsed } from './rehearsal.ts';
import type { UpdateHistory } from './replay/history.ts';
import { latestAcquisition } from './unique/acquisition.ts';

/** All that a region keeps of an item: its register, and the updates that it may have to replay. */
export interface ItemState extends Register {
  /**
   * Set while updates are kept for replay. The register is then `history.register`, and `siblings`
   * holds only the visible version that was derived from the history.
   */
  readonly history?: UpdateHistory | undefined;
  /**
   * A reader of the all-versions feed may last have received a version that lost, so this region's next
   * write must not be reported as a difference. The partition sets this; no merge reads or keeps it.
   */
  readonly isContested?: true | undefined;
}

/** The state of an item that was never written or has been fully garbage-collected. */
export const EMPTY_ITEM: ItemState = { siblings: [], tombstones: [] };

/** The item as readers see it; undefined when it is deleted or was never written. */
export function visiblePut(state: ItemState): StoredPut | undefined {
  if (!isMerged(state)) return state.siblings[0];
  return joinsCells(state) ? joinCells(state) : mergePatches(state);
}

/**
 * @internal Sorts siblings best first by `compareWinners`, but puts patches that yield to another lineage
 * last.
 *
 * A region that patches an item constantly always finds its own patch the latest, so each region would stay
 * with its own lineage forever. So if two lineages know of each other, the higher base wins, whichever was
 * written last.
 */
export function sorted(siblings: StoredPut[]): StoredPut[] {
  if (siblings.length < 2) return siblings;
  const patches = siblings.filter(isInLineage);
  const yielding = new Set<StoredPut>(patches.filter((one) => patches.some((to) => yields(one, to))));
  return siblings.sort((a, b) => Number(yielding.has(a)) - Number(yielding.has(b)) || compareWinners(b, a));
}

function yields(one: StoredPatchPut, to: StoredPatchPut): boolean {
  const knows = ({ dot, patch }: StoredPatchPut, other: StoredPatchPut) =>
    isCreationBase(other.patch.base) || isSeenBy(other.patch.base, { dot, context: patch.context });
  return compareDots(one.patch.base, to.patch.base) < 0 && knows(one, to) && knows(to, one);
}

type StoredPatchPut = StoredPut & { readonly patch: StoredPatch };

/** @internal Whether it is a patch that merges with the others of its base. */
export function isInLineage(put: StoredPut): put is StoredPatchPut {
  return put.patch !== undefined && !sameDot(put.patch.base, put.dot);
}

/** @internal */
export function isOfBase(put: StoredPut, base: Dot): boolean {
  return isInLineage(put) && sameDot(put.patch.base, base);
}

/** @internal Whether two puts compete, so that at most one of them can contribute to the visible item. */
export function isRival(one: StoredPut, other: StoredPut): boolean {
  return one !== other && !(isInLineage(one) && isOfBase(other, one.patch.base));
}

/** @internal The heads of a lineage, siblings first. */
export function headsOf({ siblings, withdrawn = [] }: ItemState, base: Dot): StoredPut[] {
  return [...siblings, ...withdrawn.map(({ put }) => put)].filter((put) => isOfBase(put, base));
}

/** Whether the visible item is computed from several concurrent writes. */
export function isMerged(state: ItemState): boolean {
  const { siblings, withdrawn } = state;
  if (siblings.length < 2 && withdrawn === undefined && state.tombstones.length === 0) return false;
  if (joinsCells(state)) return true;
  const [best] = siblings;
  if (best === undefined || !isInLineage(best)) return false;
  const heads = headsOf(state, best.patch.base);
  if (heads.length < 2) return isOutdated(best, state);
  // A create that lost adds nothing by itself.
  const losers = losingCreates(state.pending);
  return heads.some((head) => head !== best && !losers.some((dot) => sameDot(dot, head.dot)));
}

function isOutdated(head: StoredPut, state: ItemState): boolean {
  return state.tombstones.some((mark) => includesDeleted(head, mark, state));
}

/** @internal */
export function isDeleted({ incarnation }: Pick<Put, 'incarnation'>, { tombstones }: ItemState): boolean {
  return tombstones.some((mark) => mark.incarnation === incarnation);
}

/** The writes that a visible version is made of. */
export function dotsOf({ dot, patch }: StoredPut): readonly Dot[] {
  return patch?.merged ?? [dot];
}

/** The item's full writes, tombstones and conflicts. */
export function registerOf(state: ItemState): ItemState {
  return state.history?.register ?? state;
}

/** The incarnation of `visiblePut`, found without reading the bodies. */
export function visibleIncarnation(state: ItemState): Incarnation | undefined {
  const [best] = state.siblings;
  return best && (isInLineage(best) ? eldestOf(state, best) : best).incarnation;
}

/** Merged upserts differ in their incarnations. All regions continue with the lowest, or the best ranked. */
function eldestOf(state: ItemState, best: StoredPut): LiveIncarnation {
  if (isOfBase(best, RANKED_BASE)) {
    const { part, links } = initialValueOf(state.pending ?? [], RANKED_BASE) ?? {};
    return part === undefined || links === undefined ? best : { incarnation: part, links };
  }
  return state.siblings
    .filter((put) => !isRival(best, put))
    .flatMap((put): LiveIncarnation[] =>
      isDeleted(put, state)
        ? initialValuesSeenBy(put, state.pending).flatMap(({ part, links }) =>
            part === undefined || links === undefined ? [] : { incarnation: part, links },
          )
        : [put],
    )
    .reduce((a, b) => (b.incarnation < a.incarnation ? b : a));
}

type LiveIncarnation = StoredPut | { readonly incarnation: Incarnation; readonly links: ItemLinks };

/** The best patch, with the edits of its lineage's other patches applied to its body. */
function mergePatches(state: ItemState): StoredPut {
  const [best] = state.siblings;
  assert(best?.patch !== undefined, 'patches are merged with patches');
  const { dot, priority, patch } = best;
  const heads = headsOf(state, patch.base);
  const merged = heads.flatMap((one) => one.patch?.merged ?? [one.dot]).sort(compareDots);
  const time = Math.max(...heads.map((one) => one.time));
  const eldest = eldestOf(state, best);
  const { incarnation } = eldest;
  let item = parseItem(best.body);
  let links: { rid: unknown; self: unknown } = { rid: item._rid, self: item._self };
  if (incarnation !== best.incarnation) links = 'links' in eldest ? eldest.links : linksOf(eldest.body);
  for (const name of SYSTEM_PROPERTIES) delete item[name];
  const own = joinParts(state.pending ?? [], patch.base);
  const initial = initialValueOf(own, patch.base);
  let shown = { dot, context: patch.context };
  if (initial !== undefined && needsRebuild(best, initial, state)) {
    // The body started from a losing initial value, or may include a deleted part or a replaced edit. So
    // rebuild it from the winning initial value.
    item = cloneJson(initial.value) as JsonObject;
    shown = { dot: patch.base, context: new VersionVector() };
  }
  applyPending(item, own, shown, compareWinners);
  const body = finish(mergedBody(Buffer.from(stringifyJson(item)), links, merged, time));
  const ttl = ownTtl(item);
  const put = { dot, time, incarnation, priority, ttl, body, patch: { ...patch, merged } };
  const racing = heads.filter(({ acquisition }) => acquisition?.race).sort(compareWinners);
  if (racing.length > 0) Object.assign(put, { acquisition: latestAcquisition(racing) });
  return best.isUnindexed === true ? { ...put, isUnindexed: true } : put;
}

function needsRebuild(best: StoredPut, initial: PendingInitialValue, state: ItemState): boolean {
  if (isOutdated(best, state) || (isOfBase(best, RANKED_BASE) && initial.part !== best.incarnation))
    return true;
  const shown = { dot: best.dot, context: best.patch?.context };
  return [initial, ...rebased(state.pending ?? [], initial.base).outranked].some(
    ({ dot }) => !isSeenBy(dot, shown),
  );
}

/** @internal Whether the siblings are concurrent versions of a row under the `cells` rule. */
export function joinsCells({ siblings }: ItemState): boolean {
  return siblings.length > 1 && siblings[0]?.priority === CELLS_PRIORITY;
}

/** @internal */
export const secondsOf = (time: number): number => Math.floor(unixMs(time) / 1000);

/** @internal The join of all siblings, as one write that lists their dots like a merge of patches. */
export function joinCells({ siblings }: ItemState): StoredPut {
  // A body names its write, by its etag.
  const bodies = siblings.map(({ body }) => body);
  return bodies.some(isLargeBody) ? rehearsed(bodies, joinSteps(siblings)) : finish(joinSteps(siblings));
}

/** Tells a rehearsal the state's `visiblePut`, so that it does not join the same rows again. */
export function provideVisible(rehearsal: Rehearsal, state: ItemState, visible: StoredPut): void {
  if (joinsCells(state))
    rehearsal.provide(
      state.siblings.map(({ body }) => body),
      visible,
    );
}

function* joinSteps(siblings: readonly StoredPut[]): Steps<StoredPut> {
  const [best] = siblings;
  assert(best !== undefined, 'only existing rows are joined');
  const { dot, time, incarnation, priority } = best;
  const { text, row, links } = yield* joinItemSteps(siblings.map(({ body }) => asBuffer(body)));
  const merged = siblings.map((one) => one.dot).sort(compareDots);
  const body = yield* mergedBody(text, links, merged, time);
  yield;
  const nowSeconds = secondsOf(time);
  const { ttl: cellsTtl, isUnindexed } = retentionOf(row, nowSeconds);
  // Only the writers knew the table's grace period, and it shows in the lifetimes that they gave their rows.
  const lifetimes = siblings.map(({ ttl = -1, time }) => (ttl < 0 ? 0 : secondsOf(time) + ttl - nowSeconds));
  const ttl =
    cellsTtl < 0
      ? cellsTtl
      : Math.max(cellsTtl, tombstoneSecondsOf(row, nowSeconds, GRACE_SECONDS), ...lifetimes);
  const put = {
    dot,
    time,
    incarnation,
    priority,
    ttl,
    body,
    patch: { base: dot, context: undefined, merged },
  };
  return isUnindexed ? { ...put, isUnindexed } : put;
}

/** @internal The body of a version that no single write made. `text` has no system properties. */
export function* mergedBody(
  text: Buffer,
  { rid, self }: { rid: unknown; self: unknown },
  merged: readonly Dot[],
  time: number,
  ts = secondsOf(time),
): Steps<Buffer> {
  const system = {
    rid: String(rid),
    self: String(self),
    etag: mergedEtag(merged, time, yield* murmur3x64Steps(text)),
    ts,
  };
  return withSystemProperties(text, system);
}

/** @internal Bodies were checked to be JSON objects before they became part of any operation. */
export function parseItem(body: Uint8Array): JsonObject {
  return parseExact(asBuffer(body).toString('utf8')) as JsonObject;
}

/** The put's etag, which equals the one in its text and is the same in every region. */
export function etagOf({ dot, time, patch, body, isIdle }: StoredPut): string {
  if (patch?.merged === undefined && !isIdle) return formatEtag({ origin: dot.origin, n: dot.n, time });
  const etag = etagWithin(body);
  assert(etag !== undefined, 'a body contains its etag');
  return etag;
}

/**
 * No single write has origin 0, so a merged version never has the etag of one. The hash includes the text,
 * because the order of its members depends on which head is the best.
 */
function mergedEtag(dots: readonly Dot[], time: number, textHash: readonly number[]): string {
  let hash = 0xcbf2_9ce4_8422_2325n;
  const values = dots.flatMap(({ origin, n }) => [origin, n]);
  for (const value of [...values, ...textHash])
    hash = ((hash ^ BigInt(value)) * 0x100_0000_01b3n) % 2n ** 64n;
  return formatEtag({ origin: 0, n: Number(hash >> 11n), time });
}

/** The incarnations that a new delete must name: all that its origin can see, those of losers included. */
export function liveIncarnations(state: ItemState): Incarnation[] {
  const { siblings, pending = [] } = state;
  const own = siblings.filter((put) => !isDeleted(put, state)).map(({ incarnation }) => incarnation);
  const initials = siblings.flatMap(({ patch }) =>
    patch === undefined ? [] : initialValuesOf(pending, patch.base),
  );
  return [...new Set([...own, ...initials.flatMap(({ part }) => part ?? [])])].sort((a, b) => a - b);
}

/** The limit on withdrawn heads plus contested lineages, and on the bytes of those heads. */
const GATHERED_MAX = { count: 128, bytes: 4 << 20 };

/**
 * The base for a new patch of the visible item. Undefined if nothing is visible, or if the patch must be a
 * full write because it would start another lineage while too many are waiting to become stable. That happens
 * when a region that lacks a full write keeps winning with its patches, each the base of a new lineage.
 */
export function patchBase(state: ItemState): Dot | undefined {
  const [best] = state.siblings;
  if (best === undefined || isInLineage(best)) return best?.patch.base;
  return hasGatheredTooMuch(state) ? undefined : best.dot;
}

/**
 * The base of an inserting upsert: one that no lineage of an expired item has. Undefined as in `patchBase`.
 */
export function creationBase(state: ItemState, isDivisible: boolean): Dot | undefined {
  if (hasGatheredTooMuch(state)) return undefined;
  const { siblings, withdrawn = [], contested = [] } = state;
  const patches = [...siblings, ...withdrawn.map(({ put }) => put)].flatMap(({ patch }) => patch ?? []);
  const used = [...patches, ...contested].map(({ base }) => (isCreationBase(base) ? base.n : 0));
  return { origin: CREATION_ORIGIN, n: Math.max(isDivisible ? DIVISIBLE_BASE_MIN - 1 : 0, ...used) + 1 };
}

function hasGatheredTooMuch({ withdrawn = [], contested = [] }: ItemState): boolean {
  const bytes = withdrawn.reduce((sum, { put }) => sum + put.body.length, 0);
  return withdrawn.length + contested.length >= GATHERED_MAX.count || bytes >= GATHERED_MAX.bytes;
}

/** Whether nothing but the visible put needs to be remembered: the state of nearly every item. */
export function isSettled(state: ItemState): boolean {
  const { siblings, tombstones } = state;
  if (hasConflictBook(state) || hasPatchBook(state) || state.history || state.isContested) return false;
  return siblings.length === 1 && tombstones.length === 0 && siblings[0]?.patch?.context === undefined;
}

/** Whether the item has no state at all. */
export function isEmpty(state: ItemState): boolean {
  const { siblings, tombstones } = state;
  if (state.history !== undefined) return false;
  return siblings.length === 0 && tombstones.length === 0 && !hasConflictBook(state) && !hasPatchBook(state);
}

/** Whether the item has conflict state in addition to its siblings. */
export function hasConflictBook({ conflicts, buried, settled, referred }: ItemState): boolean {
  return conflicts !== undefined || buried !== undefined || settled !== undefined || referred !== undefined;
}

/** Whether the item keeps state for concurrent patches that may still arrive. */
function hasPatchBook({ pending, wholes, withdrawn, contested }: ItemState): boolean {
  return pending !== undefined || wholes !== undefined || withdrawn !== undefined || contested !== undefined;
}

/** Whether any of the state waits to become stable, or for conflict resolution; see `collect`. */
export function isCollectible(state: ItemState): boolean {
  if (state.history !== undefined) return !state.history.isAtRest || isCollectible(state.history.register);
  const { siblings, tombstones, pending, conflicts, buried, settled, referred } = state;
  if (siblings.length > 1 || tombstones.length > 0) return true;
  if (conflicts !== undefined || buried !== undefined || settled !== undefined) return true;
  if (state.wholes !== undefined || state.withdrawn !== undefined || state.contested !== undefined)
    return true;
  // A referral of the visible write stays for as long as that write does, and does not count here.
  if (referred?.some(({ conflict }) => !siblings.some(({ dot }) => sameDot(dot, conflict)))) return true;
  if (siblings[0]?.patch?.context !== undefined) return true;
  return pending?.some((edit) => edit.kind !== 'count' || edit.increments.length > 0) === true;
}

/**
 * @internal The state without its conflicts. Empty lists are omitted, so that equal states are equal objects.
 */
export function writesOf({
  siblings,
  tombstones,
  pending,
  wholes,
  withdrawn,
  contested,
}: ItemState): ItemState {
  const state: { -readonly [Name in keyof ItemState]: ItemState[Name] } = { siblings, tombstones };
  if (pending !== undefined && pending.length > 0) state.pending = withLiveCreates(pending, siblings);
  if (wholes !== undefined && wholes.length > 0) state.wholes = wholes;
  if (withdrawn !== undefined && withdrawn.length > 0) state.withdrawn = withdrawn;
  if (contested !== undefined && contested.length > 0) state.contested = contested;
  return state;
}
