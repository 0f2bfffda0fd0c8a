/** The account's limit on provisioned throughput, which its own keys cannot raise. */
import { DatabaseError } from '../../errors/index.ts';
import { throughputRate } from '../../resource/index.ts';
import { type AccountChange, withChanges } from '../directory/account-change.ts';
import type { AccountState } from '../state.ts';

export const NO_THROUGHPUT_LIMIT = -1;

/**
 * Every offer counts once for each region, and autoscale with its maximum.
 * @throws DatabaseError `BadRequest` if the total is above the limit.
 */
export function demandWithinThroughputLimit(
  { offers, totalThroughputLimit: limit = NO_THROUGHPUT_LIMIT }: AccountState,
  regionCount: number,
): void {
  const total =
    regionCount * Object.values(offers).reduce((sum, offer) => sum + throughputRate(offer.throughput), 0);
  if (limit === NO_THROUGHPUT_LIMIT || total <= limit) return;
  throw new DatabaseError(
    'BadRequest',
    `The account would have ${total} RU/s over all regions, above its total throughput limit of ${limit}.`,
  );
}

/** Checks a change that sets the limit or an offer, or adds a region. */
export function checkThroughputLimit(state: AccountState, change: AccountChange): void {
  const { totalThroughputLimit: limit, regions = state.regions } = change.fields ?? {};
  if ((limit ?? state.totalThroughputLimit) === undefined) return;
  if (limit !== undefined || change.offers?.put?.length || regions.length > state.regions.length)
    demandWithinThroughputLimit(withChanges(state, [change]), regions.length);
}
