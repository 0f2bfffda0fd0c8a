/**
 * Two regions may upsert the same absent item at once, as in "add 1 to /n, starting from {n: 0}". As two
 * creates, one would lose. So an upsert that inserts is logged as a patch of its *initial value*, and the two
 * merge to {n: 2}.
 *
 * Patches merge only if they have the same *merge base*, normally the dot of the write that they patch; they
 * are then a *lineage*. An absent item has no such write, so upserts use a *creation base*: a dot of origin
 * 0, which no write has. Regions choose the same one without coordination. The earliest upsert's initial
 * value stands in for the body of the base.
 *
 * Each upsert begins an incarnation of its own. A *divisible* lineage keeps the edits of each incarnation as
 * a separate *lineage part*, so that a delete can remove one and leave the others.
 *
 * This applies wherever patches merge by path (decision 050). The initial value is the `_id`, the filter's
 * equalities and `$setOnInsert`. Treating it as a `$set` would lose the increments of a losing upsert. A
 * lineage is divisible if its base is numbered 2^20 or higher. Upserts choose a lower base in an account with
 * one write region, whose losing writes go to the conflicts feed, and entries of cluster version 1 have one
 * too.
 *
 * With several regions, an inserting upsert logs its fields twice. An upsert over an expired item begins a
 * new lineage, which wins over concurrent patches of the old one. Two such upserts compete if only one region
 * has collected that item.
 */
import { asBuffer, type JsonObject, parseExact } from '../base/index.ts';
import { type Dot, sameDot } from '../causality/index.ts';
import {
  INITIAL_VALUE,
  type InitialValueEdit,
  numberAt,
  withoutSystemProperties,
} from '../resource/index.ts';
import type { ItemLinks, PendingEdit, PendingInitialValue } from './edit-kinds.ts';
import { exactSum, termsOf } from './exact-sum.ts';
import type { Patch, PatchPut } from './operation.ts';
import { compareWinners } from './ranking.ts';
import type { Register } from './register.ts';

export const CREATION_ORIGIN = 0;
/** Creation bases from this number on are divisible. The base tells every region which rule applies. */
export const DIVISIBLE_BASE_MIN = 2 ** 20;

/** The base of creates under a resolution path (ranked-creates.ts). It has parts, but is not divisible. */
export const RANKED_BASE: Dot = { origin: CREATION_ORIGIN, n: DIVISIBLE_BASE_MIN / 2 };

/** The patch of such a create, whose body is its initial value. Undefined while an older item is kept. */
export function rankedCreateOf({ siblings, withdrawn, contested }: Register): Patch | undefined {
  if (siblings.length > 0 || (withdrawn ?? contested) !== undefined) return undefined;
  return { base: RANKED_BASE, edits: [{ kind: INITIAL_VALUE, path: [], value: {} }] };
}

export function isCreationBase(base: Dot): boolean {
  return base.origin === CREATION_ORIGIN;
}

/** Whether the lineage keeps the edits of each incarnation apart; see lineage-parts.ts. */
export function isDivisible(base: Dot): boolean {
  return isCreationBase(base) && base.n >= DIVISIBLE_BASE_MIN;
}

export function initialValuesOf(pending: readonly PendingEdit[], base: Dot): PendingInitialValue[] {
  return pending.filter(
    (one): one is PendingInitialValue => one.kind === INITIAL_VALUE && sameDot(one.base, base),
  );
}

/** The initial value that wins: the earliest of upserts, or the best ranked of creates. */
export function initialValueOf(pending: readonly PendingEdit[], base: Dot): PendingInitialValue | undefined {
  return initialValuesOf(pending, base).sort(compareInitialValues)[0];
}

function compareInitialValues(a: PendingInitialValue, b: PendingInitialValue): number {
  if (sameDot(a.base, RANKED_BASE)) return Number(b.isLive) - Number(a.isLive) || compareWinners(b, a);
  return a.time - b.time || a.dot.origin - b.dot.origin;
}

/**
 * Adds the initial value of a new part. An indivisible lineage keeps only the earlier initial value, and
 * rebases its counters on it.
 */
export function withInitialValue(
  pending: readonly PendingEdit[],
  { dot, time, incarnation, priority, body, patch: { base } }: PatchPut,
  { value, uniqueKey }: InitialValueEdit,
): readonly PendingEdit[] {
  const initial: PendingInitialValue = { kind: INITIAL_VALUE, base, path: [], value, uniqueKey, dot, time };
  if (isDivisible(base)) return [...pending, { ...initial, part: incarnation, links: linksOf(body) }];
  if (sameDot(base, RANKED_BASE)) {
    const item = parseExact(withoutSystemProperties(asBuffer(body))) as JsonObject;
    return [...pending, { ...initial, value: item, priority, part: incarnation, links: linksOf(body) }];
  }
  const known = initialValueOf(pending, base);
  if (known === undefined) return [...pending, initial];
  if (compareInitialValues(known, initial) < 0) return pending;
  return pending.map((one) => {
    if (one === known) return initial;
    if (one.kind !== 'count' || !sameDot(one.base, base)) return one;
    const terms = [
      ...one.terms,
      ...termsOf(numberAt(value, one.path)),
      ...termsOf(-numberAt(known.value, one.path)),
    ];
    return { ...one, terms: exactSum(terms) };
  });
}

export function linksOf(body: Uint8Array): ItemLinks {
  const { _rid: rid, _self: self } = JSON.parse(asBuffer(body).toString()) as JsonObject;
  return { rid: String(rid), self: String(self) };
}
