/**
 * Regions that upsert one unique value concurrently each insert an item under a generated id, and the unique
 * key suppresses all but one. The visible item absorbs each suppressed one, once no region can write to that.
 *
 * *Suppressed* means hidden. To *absorb* is to patch the visible item with the hidden one's increments and
 * with the fields that only it has set, and to remove the hidden one in the same log entry. That waits until
 * the writes are *stable*: applied in every region.
 */
import type { Dot, Origin, VersionVector } from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { absorb, dotsOf, etagOf, type StoredPut } from '../../merge/index.ts';
import type { HeldItem } from '../cache/held-item.ts';
import { candidateOf, isSuppressed } from '../cache/item-cache.ts';
import { epkOf, type ItemKey } from '../codec/item-key.ts';
import type { FlushablePartition } from '../partition-interfaces.ts';
import { correctionIntent } from '../write/correction-intent.ts';
import { duplicatesOf } from './duplicates.ts';

/** A version of a suppressed item, and a write that suppresses it in every region that has both. */
interface Suppression {
  readonly etag: string;
  readonly by: Dot;
}

export class DuplicateUpserts {
  /** From the last round. The newest write of a busy winner is never stable, but an earlier one will be. */
  readonly #suppressions = new WeakMap<FlushablePartition, Map<ItemKey, Suppression>>();

  /** One round of garbage collection. `isOurs` picks the one region that acts for an item. */
  async absorbAll(
    partition: FlushablePartition,
    stable: VersionVector,
    isOurs: (origin: Origin) => boolean,
  ): Promise<void> {
    const before = this.#suppressions.get(partition);
    const waiting = new Map<ItemKey, Suppression>();
    this.#suppressions.set(partition, waiting);
    for (const key of partition.items.unsettled.suppressed()) {
      if (partition.isEnded) return;
      const loser = partition.lookup(key);
      const version = candidateOf(loser);
      if (!loser || !version || !isSuppressed(loser) || !isOurs(version.dot.origin)) continue;
      const winner = duplicatesOf(loser, partition.items.unique)
        .map((other) => partition.lookup(other))
        .find((other) => partition.shown(other) !== undefined);
      if (winner?.visible === undefined || partition.expiry.shown(version) === undefined) continue;
      const [known, etag] = [before?.get(key), etagOf(version)];
      const by = known?.etag === etag ? known.by : winner.visible.dot;
      const dots = [by, ...loser.state.siblings.flatMap(dotsOf)];
      if (dots.every((dot) => stable.covers(dot))) await commit(partition, winner.key, winner.visible, loser);
      else waiting.set(key, { etag, by });
    }
  }
}

/** Patches the winner and ends the loser in one log entry. After a refusal, the next round tries again. */
async function commit(
  partition: FlushablePartition,
  key: ItemKey,
  winner: StoredPut,
  loser: HeldItem,
): Promise<void> {
  try {
    const transaction = partition.writes.begin(epkOf(key));
    transaction.write(
      key,
      correctionIntent(winner, absorb(winner, loser.state, partition.replay.interpreters)),
    );
    if (loser.state.history !== undefined) transaction.endSuppressed(loser.key);
    else
      transaction.settle(
        loser.key,
        loser.state.siblings.map(({ dot }) => dot),
      );
    await transaction.commit();
  } catch (error) {
    if (!(error instanceof DatabaseError)) throw error;
  }
}
