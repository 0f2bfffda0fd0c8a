/**
 * A long commit of this region's own writes. Its entries have their LSNs before they are made, but making
 * them can show that they must be refused, for example as too large. A *notice*, which is a change without
 * effect, then takes the place of each.
 */
import type { Steps } from '../../base/index.ts';
import type { EffectivePartitionKey } from '../../resource/index.ts';
import { encodeEntry } from '../codec/entry.ts';
import { itemKey } from '../codec/item-key.ts';
import type { Delivery } from './delivery.ts';
import { type CommitShare, commitInSteps, type EntrySteps } from './long-commit.ts';
import { type EntryStamp, noticeChanges } from './put-operation.ts';
import type { EntryPlace, Sequencer } from './sequencer.ts';

/** The one entry that a partition gets. */
export interface OwnShare extends Pick<EntryPlace, 'joint' | 'twoPhase'> {
  readonly sequencer: Sequencer;
  readonly head: EntryStamp;
  /** A logical partition that the entry writes. */
  readonly epk: EffectivePartitionKey;
}

/** Resolves when the entries are durable. Rejects with what `entries` throws, once the notices are. */
export async function commitOrRefuse(
  shares: readonly OwnShare[],
  entries: Steps<readonly Delivery[]>,
): Promise<void> {
  const refusals: unknown[] = [];
  await commitInSteps(shares.map(placeOf), orNotices(shares, entries, refusals));
  if (refusals.length > 0) throw refusals[0];
}

export function placeOf({ sequencer, head, joint, twoPhase }: OwnShare): CommitShare {
  return { sequencer, places: [{ head, changeCount: 1, joint, twoPhase }] };
}

function* orNotices(
  shares: readonly OwnShare[],
  entries: Steps<readonly Delivery[]>,
  refusals: unknown[],
): EntrySteps {
  try {
    return (yield* entries).map((entry) => [entry]);
  } catch (error) {
    refusals.push(error);
    return shares.map(({ sequencer: { options }, head, epk, joint }) => {
      const entry = { changes: noticeChanges(head, [itemKey(epk, '')]), joint };
      // A full disk refuses no notice, but must make room for it.
      options.admitEntry?.(options.number, entry.changes);
      return [{ ...entry, bytes: encodeEntry(entry) }];
    });
  }
}
