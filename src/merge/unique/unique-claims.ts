/**
 * Decides which of several items that claim the same unique value are visible.
 *
 * Regions may accept the same value for different items before they hear of each other. Deciding on arrival
 * would diverge: if A loses to B on one key and B loses to C on another, a region that receives C last must
 * bring A back. So no claim is forgotten, and the result is a function of the set of claims.
 */

import { assert } from '../../base/index.ts';
import { compareWinners } from '../ranking.ts';
import type { StoredPut } from '../register.ts';
import { acquiredBy, hasBeaten } from './acquisition.ts';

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
    for (const value of claim.values) byValue.set(value, byValue.get(value)?.concat(claim) ?? [claim]);
  const ranked = claims.map((claim) => ({ rank: rankOf(claim, byValue), ...claim }));
  const since = ({ rank, put }: (typeof ranked)[number]) =>
    (rank === RANKS.senior && put.acquisition?.time) || 0;
  ranked.sort((a, b) => b.rank - a.rank || since(a) - since(b) || compareClaims(b, a));
  for (const { key, values } of ranked) {
    if (values.some((value) => taken.has(value))) losing.add(key);
    else for (const value of values) taken.add(value);
  }
  assert(losing.size < claims.length, 'the strongest claim wins');
  return losing;
}

/**
 * A *value holder* is an item that a rival had seen get its values, and not lose them. If that rival is of
 * cluster version 3, the holder is a *senior*, and the earlier of two seniors wins. A *winner* was written
 * while a rival was hidden. Items without an acquisition rank as inserts.
 */
const RANKS = { insert: 0, update: 1, decided: 2, winner: 3, holder: 4, senior: 5 } as const;

function rankOf({ key, put, values }: Claim, byValue: ReadonlyMap<string, readonly Claim[]>): number {
  const [{ acquisition }, dot] = [put, acquiredBy(put)];
  const rivals = values
    .flatMap((value) => byValue.get(value) ?? [])
    .flatMap((rival) => (rival.key === key ? [] : rival.put));
  const later = rivals.filter(
    (one) => one.acquisition?.context.covers(dot) && !hasBeaten(one.acquisition, dot),
  );
  if (later.length > 0) return later.some((one) => one.acquisition?.race) ? RANKS.senior : RANKS.holder;
  if (rivals.some((rival) => hasBeaten(acquisition, acquiredBy(rival)))) return RANKS.winner;
  if (acquisition?.race?.isDecided) return RANKS.decided;
  return acquisition?.isInsert === false && !acquisition.race?.ranksByPolicy ? RANKS.update : RANKS.insert;
}

/** The writes of one transaction share a dot, so the item keys break the tie. */
function compareClaims(a: Claim, b: Claim): number {
  const byWrite = compareWinners(a.put, b.put);
  if (byWrite !== 0) return byWrite;
  return a.key < b.key ? -1 : a.key === b.key ? 0 : 1;
}
