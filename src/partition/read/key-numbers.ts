/** Lists the item numbers of a logical partition from the index, without reading its items. */
import type { Origin } from '../../causality/index.ts';
import type { Incarnation } from '../../merge/index.ts';
import { creatorOf, type EffectivePartitionKey, pointRange } from '../../resource/index.ts';
import type { QuerySource } from '../../scan/index.ts';
import type { RunningDeletion } from '../state/key-deletions.ts';

const NUMBERS_PER_TURN = 16_384;

export interface KeyListing {
  /** Opens a source that shows unindexed, expired and deleted items too. */
  readonly open: () => Promise<QuerySource>;
  /** Yields to the event loop. */
  readonly turn: () => Promise<void>;
}

async function visitNumbers(
  { open, turn }: KeyListing,
  epk: EffectivePartitionKey,
  visit: (number: Incarnation) => void,
): Promise<void> {
  const source = await open();
  const cursor = source.scanNumbers({ epkRange: pointRange(epk), isBare: true });
  try {
    for (let isLast = false; !isLast; await turn()) {
      const numbers = await cursor.next(NUMBERS_PER_TURN);
      for (const number of numbers) visit(number);
      isLast = numbers.length < NUMBERS_PER_TURN;
    }
  } finally {
    await cursor.close();
    await source.close();
  }
}

/** The highest number of each region that has created an item in the logical partition. */
export async function highestNumbers(
  listing: KeyListing,
  epk: EffectivePartitionKey,
): Promise<Incarnation[]> {
  const highest = new Map<Origin, Incarnation>();
  // The numbers come in ascending order.
  await visitNumbers(listing, epk, (number) => highest.set(creatorOf(number), number));
  return [...highest.values()];
}

/** Completes `deletion.numbers`. Concurrent callers share one scan. */
export function listNumbers(listing: KeyListing, deletion: RunningDeletion): Promise<void> {
  deletion.listing ??= visitNumbers(listing, deletion.record.epk, (number) => {
    if (deletion.ends(number)) deletion.numbers.add(number);
  })
    .then(() => {
      deletion.isListed = true;
    })
    .finally(() => {
      deletion.listing = undefined;
    });
  return deletion.listing;
}
