/**
 * Inserting upserts are patches of an absent item, so that concurrent ones merge (decision 052).
 *
 * Their lineage has a *creation base*: a dot of origin 0, which no write has. Regions that have not heard of
 * each other choose the same one. The earliest upsert's *seed* stands in for the body of the base.
 */
import type { JsonObject } from '../base/index.ts';
import { type Dot, sameDot } from '../causality/index.ts';
import { numberAt, type SeedEdit } from '../resource/index.ts';
import { exactSum, termsOf } from './exact-sum.ts';
import type { PatchPut, PendingEdit } from './pending-edit.ts';

/** The winning seed of a lineage. While it is pending, so are all edits of the lineage. */
export interface PendingSeed {
  readonly kind: 'seed';
  readonly base: Dot;
  readonly path: readonly [];
  readonly value: JsonObject;
  readonly uniqueKey: string | undefined;
  readonly dot: Dot;
  readonly time: number;
}

export const CREATION_ORIGIN = 0;

export function isCreationBase(base: Dot): boolean {
  return base.origin === CREATION_ORIGIN;
}

export function seedOf(pending: readonly PendingEdit[], base: Dot): PendingSeed | undefined {
  return pending.find((one): one is PendingSeed => one.kind === 'seed' && sameDot(one.base, base));
}

/** Keeps the earlier of two seeds, and makes the lineage's counters start from its numbers. */
export function withSeed(
  pending: readonly PendingEdit[],
  { dot, time, patch: { base } }: PatchPut,
  { value, uniqueKey }: SeedEdit,
): readonly PendingEdit[] {
  const known = seedOf(pending, base);
  const seed: PendingSeed = { kind: 'seed', base, path: [], value, uniqueKey, dot, time };
  if (known === undefined) return [...pending, seed];
  if ((known.time - time || known.dot.origin - dot.origin) < 0) return pending;
  return pending.map((one) => {
    if (one === known) return seed;
    if (one.kind !== 'count' || !sameDot(one.base, base)) return one;
    const terms = [
      ...one.terms,
      ...termsOf(numberAt(value, one.path)),
      ...termsOf(-numberAt(known.value, one.path)),
    ];
    return { ...one, terms: exactSum(terms) };
  });
}
