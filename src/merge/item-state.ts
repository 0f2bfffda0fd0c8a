import { asBuffer, assert, type JsonObject, murmur3x64Hash128, stringifyJson } from '../base/index.ts';
import { compareDots, type Dot, sameDot, unixMs, type VersionVector } from '../causality/index.ts';
import {
  etagWithin,
  formatEtag,
  ownTtl,
  SYSTEM_PROPERTIES,
  withSystemProperties,
} from '../resource/index.ts';
import type { Incarnation, Loser, Put } from './operation.ts';
import { applyPending, isSeenBy, type PendingEdit } from './pending-edit.ts';

/**
 * What several regions wrote to one item, reduced to the least that still decides what is visible.
 *
 * Comparing each arriving write with the current winner diverges: "later beats earlier" and "the higher
 * priority wins" form cycles, so the outcome would depend on the order of arrival. The state therefore
 * keeps every *maximal* put (a sibling: no known operation is causally after it), and the winner is a
 * function of that set. Ended incarnations stay as marks, because a put that was made without seeing the
 * delete may still arrive and must not revive what the delete ended.
 *
 * Callers' duty: causal delivery. An operation is applied once, after everything in its context and after
 * all earlier operations of its origin. It is what lets siblings do without their contexts: nothing that
 * arrives can be older than a sibling, so only the arriving operation's context is ever asked.
 */
export interface ItemState {
  /** The maximal puts of live incarnations, best first (see `sorted`). */
  readonly siblings: readonly StoredPut[];
  /** By rising incarnation. Never shares an incarnation with a sibling. */
  readonly tombstones: readonly Tombstone[];
  /** What patches did that a concurrent patch may still have to be merged with; undefined for nothing. */
  readonly pending?: readonly PendingEdit[] | undefined;
  /**
   * Whole writes that no other whole write has seen and that are no siblings any more, by origin and n;
   * undefined for none. A patch that had not seen one of them merges with nothing.
   */
  readonly wholes?: readonly Dot[] | undefined;
  /** Heads of lineages that compete no more, by origin and n; undefined for none. See apply-write.ts. */
  readonly withdrawn?: readonly WithdrawnHead[] | undefined;
  /** By base; undefined for none. */
  readonly contested?: readonly ContestedLineage[] | undefined;
  /** Conflicts that were covered meanwhile and that nobody has settled; undefined for none. */
  readonly conflicts?: readonly Loser[] | undefined;
  /**
   * The maximal puts of dead incarnations that are kept for somebody to decide, by origin and n; undefined
   * for none.
   */
  readonly buried?: readonly Loser[] | undefined;
  /** Conflicts that were settled; undefined for none. */
  readonly settled?: readonly Settlement[] | undefined;
  /** Conflicts that were referred to people, with the operations that did; undefined for none. */
  readonly referred?: readonly Referral[] | undefined;
}

/** A put without its context, which is no longer needed once it is applied, unless it is a patch. */
export interface StoredPut extends Omit<Put, 'kind' | 'context' | 'patch' | 'losers'> {
  readonly patch?: StoredPatch | undefined;
}

/** What is kept of a patch beside its pending edits. */
export interface StoredPatch {
  /** What its lineage goes back to. Its own dot for a patch that is in none, and so merges with no other. */
  readonly base: Dot;
  /** What it had seen; undefined once nothing can come that had not seen it. */
  readonly context: VersionVector | undefined;
  /** The concurrent patches that the body is merged from, by origin and n; undefined for one write's own. */
  readonly merged: readonly Dot[] | undefined;
}

/** A patch that no other of its lineage has seen, and that was covered or settled. */
export interface WithdrawnHead {
  readonly put: StoredPut;
  /** The first operation of each origin that did so, by origin. */
  readonly by: readonly Dot[];
}

/** A lineage in which two patches did something to one place, and somebody is to decide. */
export interface ContestedLineage {
  readonly base: Dot;
  readonly incarnation: Incarnation;
  /** By origin and n: once they are stable no more patches of the base can come. */
  readonly heads: readonly Dot[];
}

/** A conflict that was settled: its mark stays until every `settle` that named it is stable. */
export interface Settlement {
  readonly conflict: Dot;
  /** By origin and n. */
  readonly settles: readonly Dot[];
}

/**
 * A conflict that was referred: its mark stays until it is stable, and for as long as the write is there, be
 * it a conflict at the moment or not.
 */
export interface Referral {
  readonly conflict: Dot;
  /** By origin and n. */
  readonly refers: readonly Dot[];
}

/** An incarnation that was deleted. */
export interface Tombstone {
  readonly incarnation: Incarnation;
  /** Every delete that named it, by origin and n: the mark may go when they are stable. */
  readonly deletes: readonly Dot[];
}

/** An item that nobody wrote, or of which nothing needs to be known any more. */
export const EMPTY_ITEM: ItemState = { siblings: [], tombstones: [] };

type Ranked = Pick<Put, 'priority' | 'time' | 'dot'>;

/**
 * Positive when `a` beats `b`, negative when `b` beats `a`; 0 only for the same write.
 * Any number at the conflict resolution path beats none; then the later hybrid time, the higher origin, the
 * higher n. The last two are unique together, so every region finds the same winner.
 */
export function compareWinners(a: Ranked, b: Ranked): number {
  if (a.priority !== b.priority) {
    if (a.priority === undefined) return -1;
    if (b.priority === undefined) return 1;
    return a.priority > b.priority ? 1 : -1;
  }
  return a.time - b.time || a.dot.origin - b.dot.origin || a.dot.n - b.dot.n;
}

/** The item as readers see it; undefined when it is deleted or was never written. */
export function visiblePut(state: ItemState): StoredPut | undefined {
  return isMerged(state) ? mergePatches(state) : state.siblings[0];
}

/**
 * @internal Best first: by `compareWinners`, but those last that give way to another lineage.
 *
 * A region that is busy with an item finds its own patch the latest at all times, so each would stay with its
 * lineage for good. Of two lineages that knew of each other the same one therefore wins, whoever wrote last.
 */
export function sorted(siblings: StoredPut[]): StoredPut[] {
  if (siblings.length < 2) return siblings;
  const patches = siblings.filter(isInLineage);
  const yielding = new Set<StoredPut>(patches.filter((one) => patches.some((to) => yields(one, to))));
  return siblings.sort((a, b) => Number(yielding.has(a)) - Number(yielding.has(b)) || compareWinners(b, a));
}

function yields(one: StoredPatchPut, to: StoredPatchPut): boolean {
  const knows = ({ dot, patch }: StoredPatchPut, other: StoredPatchPut) =>
    isSeenBy(other.patch.base, { dot, context: patch.context });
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

/** @internal Whether at most one of two puts can be in the item. */
export function isRival(one: StoredPut, other: StoredPut): boolean {
  return one !== other && !(isInLineage(one) && isOfBase(other, one.patch.base));
}

/** @internal The heads of a lineage, siblings first. */
export function headsOf({ siblings, withdrawn = [] }: ItemState, base: Dot): StoredPut[] {
  return [...siblings, ...withdrawn.map(({ put }) => put)].filter((put) => isOfBase(put, base));
}

/** Whether several concurrent patches make the visible item together. */
export function isMerged(state: ItemState): boolean {
  const { siblings, withdrawn } = state;
  if (siblings.length < 2 && withdrawn === undefined) return false;
  const [best] = siblings;
  return best !== undefined && isInLineage(best) && headsOf(state, best.patch.base).length > 1;
}

/** The best patch, with everything that the others of its lineage did added to its body. */
function mergePatches(state: ItemState): StoredPut {
  const [best] = state.siblings;
  assert(best?.patch !== undefined, 'patches are merged with patches');
  const { dot, incarnation, priority, patch } = best;
  const heads = headsOf(state, patch.base);
  const merged = heads.flatMap((one) => one.patch?.merged ?? [one.dot]).sort(compareDots);
  const time = Math.max(...heads.map((one) => one.time));
  const item = parseItem(best.body);
  const { _rid: rid, _self: self } = item;
  for (const name of SYSTEM_PROPERTIES) delete item[name];
  const own = state.pending?.filter((edit) => sameDot(edit.base, patch.base)) ?? [];
  applyPending(item, own, { dot, context: patch.context }, compareWinners);
  const text = Buffer.from(stringifyJson(item));
  const system = {
    rid: String(rid),
    self: String(self),
    etag: mergedEtag(merged, time, text),
    ts: Math.floor(unixMs(time) / 1000),
  };
  const body = withSystemProperties(text, system);
  const ttl = ownTtl(item);
  const put = { dot, time, incarnation, priority, ttl, body, patch: { ...patch, merged } };
  return best.isUnindexed === true ? { ...put, isUnindexed: true } : put;
}

/** @internal Bodies were checked to be JSON objects before they became part of any operation. */
export function parseItem(body: Uint8Array): JsonObject {
  return JSON.parse(asBuffer(body).toString('utf8')) as JsonObject;
}

/** The version that a put shows, as its text says too: the same in every region. */
export function etagOf({ dot, time, patch, body }: StoredPut): string {
  if (patch?.merged === undefined) return formatEtag({ origin: dot.origin, n: dot.n, time });
  const etag = etagWithin(body);
  assert(etag !== undefined, 'what was merged says its version');
  return etag;
}

/**
 * No single write has origin 0, so no merged version has the etag of one. The text has a part in it, since
 * the order of its members depends on which head is the best.
 */
function mergedEtag(dots: readonly Dot[], time: number, text: Uint8Array): string {
  let hash = 0xcbf2_9ce4_8422_2325n;
  const values = dots.flatMap(({ origin, n }) => [origin, n]);
  for (const value of [...values, ...murmur3x64Hash128(text)])
    hash = ((hash ^ BigInt(value)) * 0x100_0000_01b3n) % 2n ** 64n;
  return formatEtag({ origin: 0, n: Number(hash >> 11n), time });
}

/**
 * The incarnations that a delete made now has to name: all that its origin can see, losers' ones included.
 */
export function liveIncarnations(state: ItemState): Incarnation[] {
  return [...new Set(state.siblings.map((sibling) => sibling.incarnation))].sort((a, b) => a - b);
}

/** So many withdrawn heads and marks of contested lineages, or so many bytes of the heads, are too much. */
const GATHERED_MAX = { count: 128, bytes: 4 << 20 };

/**
 * What a patch of the visible item has for its base. Undefined when nothing is visible, and when the patch is
 * to be a whole write: where it would begin one more lineage beside too many that wait to be stable. So it
 * goes while a region that lacks a whole write keeps winning with its patches, each the base of a new one.
 */
export function patchBase({ siblings: [best], withdrawn = [], contested = [] }: ItemState): Dot | undefined {
  if (best === undefined || isInLineage(best)) return best?.patch.base;
  const bytes = withdrawn.reduce((sum, { put }) => sum + put.body.length, 0);
  const isTooMuch = withdrawn.length + contested.length >= GATHERED_MAX.count || bytes >= GATHERED_MAX.bytes;
  return isTooMuch ? undefined : best.dot;
}

/** Whether nothing but the visible put needs to be remembered: the state of nearly every item. */
export function isSettled(state: ItemState): boolean {
  const { siblings, tombstones } = state;
  if (hasConflictBook(state) || hasPatchBook(state)) return false;
  return siblings.length === 1 && tombstones.length === 0 && siblings[0]?.patch?.context === undefined;
}

/** Whether nothing at all needs to be remembered. */
export function isEmpty(state: ItemState): boolean {
  const { siblings, tombstones } = state;
  return siblings.length === 0 && tombstones.length === 0 && !hasConflictBook(state) && !hasPatchBook(state);
}

/** Whether anything is kept of conflicts beside the siblings. */
export function hasConflictBook({ conflicts, buried, settled, referred }: ItemState): boolean {
  return conflicts !== undefined || buried !== undefined || settled !== undefined || referred !== undefined;
}

/** Whether anything is kept beside the siblings for patches that may still come. */
function hasPatchBook({ pending, wholes, withdrawn, contested }: ItemState): boolean {
  return pending !== undefined || wholes !== undefined || withdrawn !== undefined || contested !== undefined;
}

/** Whether something waits for all regions to have it, or for somebody to decide; see `collect`. */
export function isCollectible(state: ItemState): boolean {
  const { siblings, tombstones, pending, conflicts, buried, settled, referred } = state;
  if (siblings.length > 1 || tombstones.length > 0) return true;
  if (conflicts !== undefined || buried !== undefined || settled !== undefined) return true;
  if (state.wholes !== undefined || state.withdrawn !== undefined || state.contested !== undefined)
    return true;
  // A mark of the write that is shown stays for as long as that.
  if (referred?.some(({ conflict }) => !siblings.some(({ dot }) => sameDot(dot, conflict)))) return true;
  if (siblings[0]?.patch?.context !== undefined) return true;
  return pending?.some((edit) => edit.kind === 'placed' || edit.increments.length > 0) === true;
}

/** @internal Without the conflicts, and without what is empty, so that equal states are equal objects. */
export function writesOf({
  siblings,
  tombstones,
  pending,
  wholes,
  withdrawn,
  contested,
}: ItemState): ItemState {
  const state: { -readonly [Name in keyof ItemState]: ItemState[Name] } = { siblings, tombstones };
  if (pending !== undefined && pending.length > 0) state.pending = pending;
  if (wholes !== undefined && wholes.length > 0) state.wholes = wholes;
  if (withdrawn !== undefined && withdrawn.length > 0) state.withdrawn = withdrawn;
  if (contested !== undefined && contested.length > 0) state.contested = contested;
  return state;
}
