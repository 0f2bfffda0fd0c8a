/**
 * Decides which of several items that claim the same unique value are visible.
 *
 * Regions may accept the same value for different items before they hear of each other. Deciding on arrival
 * would diverge: if A loses to B on one key and B loses to C on another, a region that receives C last must
 * bring A back. So no claim is forgotten, and the result is a function of the set of claims.
 */

import { assert } from '../base/index.ts';
import { compareDots, VersionVector } from '../causality/index.ts';
import { compareWinners } from './item-state.ts';
import type { Acquisition, Put } from './operation.ts';
import type { StoredPut } from './register.ts';

/** An item that would be visible if no other item had its unique values. */
export interface Claim {
  readonly key: string;
  readonly put: Pick<StoredPut, 'priority' | 'time' | 'dot' | 'acquisition'>;
  /** The item's unique values. No two visible items share one. */
  readonly values: readonly string[];
}

/**
 * The keys of the claims that lose. The strongest claim wins (see `rankOf`), and then each next one that
 * shares no value with a winner. So every loser shares a value with a stronger winner. Claims affect each
 * other only if they share values, directly or through other claims.
 */
export function losingClaims(claims: readonly Claim[]): ReadonlySet<string> {
  const losing = new Set<string>();
  if (claims.length < 2) return losing;
  const taken = new Set<string>();
  const byValue = new Map<string, Claim[]>();
  for (const claim of claims)
    for (const value of claim.values) byValue.set(value, [...(byValue.get(value) ?? []), claim]);
  const ranked = claims.map((claim) => ({ ...claim, rank: rankOf(claim, byValue) }));
  for (const { key, values } of ranked.sort((a, b) => b.rank - a.rank || compareClaims(b, a))) {
    if (values.some((value) => taken.has(value))) losing.add(key);
    else for (const value of values) taken.add(value);
  }
  assert(losing.size < claims.length, 'the strongest claim wins');
  return losing;
}

const RANKS = { insert: 0, update: 1, holder: 2 } as const;

/**
 * An unchanged holder beats an update, which beats an insert. An item is such a holder if a rival had seen it
 * get its values. Items without an acquisition all rank as inserts, so `compareWinners` alone decides among
 * them.
 */
function rankOf(claim: Claim, byValue: ReadonlyMap<string, readonly Claim[]>): number {
  const { dot, isInsert } = claim.put.acquisition ?? { dot: claim.put.dot, isInsert: true };
  const hasSeenIt = (rival: Claim) => rival.put.acquisition?.context.covers(dot) === true;
  if (claim.values.some((value) => byValue.get(value)?.some(hasSeenIt))) return RANKS.holder;
  return isInsert ? RANKS.insert : RANKS.update;
}

/** The acquisition of a new write. `shown` is the version that it replaces. */
export function acquisitionOf(
  { dot, context, time }: Pick<Put, 'dot' | 'context' | 'time'>,
  shown: StoredPut | undefined,
  keepsValues: boolean,
): Acquisition {
  if (shown === undefined) return { dot, context, time, isInsert: true };
  if (!keepsValues)
    return { dot, context, time: Math.max(time, (shown.acquisition?.time ?? 0) + 1), isInsert: false };
  return shown.acquisition ?? { dot: shown.dot, context: new VersionVector(), time: 0, isInsert: true };
}

/** @internal The acquisition of the version that results from merging these writes. */
export function latestAcquisition(writes: readonly Pick<Put, 'acquisition'>[]): Acquisition | undefined {
  let latest: Acquisition | undefined;
  for (const { acquisition: one } of writes) {
    const order = one && latest && (one.time - latest.time || compareDots(one.dot, latest.dot));
    if (latest === undefined || (order ?? 0) > 0) latest = one;
  }
  return latest;
}

/** The writes of one transaction share a dot, so the item keys break the tie. */
function compareClaims(a: Claim, b: Claim): number {
  const byWrite = compareWinners(a.put, b.put);
  if (byWrite !== 0) return byWrite;
  return a.key < b.key ? -1 : a.key === b.key ? 0 : 1;
}
