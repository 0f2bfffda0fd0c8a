import { DatabaseError } from '../../errors/index.ts';
import type { ThroughputBucket } from '../../resource/index.ts';
import { demandClusterVersion } from '../cluster-version.ts';
import type { AccountState, OfferRecord } from '../state.ts';

/** What a replace changes in an offer's buckets. @throws DatabaseError if the offer cannot have any. */
export function bucketsField(
  state: AccountState,
  offer: OfferRecord,
  buckets: readonly ThroughputBucket[] | undefined,
): Pick<OfferRecord, 'buckets'> {
  if (buckets === undefined) return {};
  if (buckets.length === 0) return offer.buckets === undefined ? {} : { buckets };
  if (Object.hasOwn(state.databases, offer.resourceRid))
    throw new DatabaseError('BadRequest', "Throughput buckets need a container's own throughput.");
  demandClusterVersion(state, 4, 'throughput buckets');
  return { buckets };
}
