/**
 * A statement without a shard key can write to one partition, and its retry in another region to a different
 * one. No retry table would have both attempts. So a region that cannot rule out an earlier attempt logs a
 * *witness* in every partition of the collection: a retry record without a write. The earlier attempt then
 * meets the witness in its own partition, and is taken back like any other repeat (decision 132).
 *
 * The witness beside the write comes last. If it never comes, as after a crash, nobody can rule out an
 * earlier attempt, so the statement is counted as a repeat.
 */
import type { EffectivePartitionKey } from '../../resource/index.ts';
import { itemKey } from '../codec/item-key.ts';
import { type RetryKey, type Witness, witnessRecord } from '../codec/retry-record.ts';
import type { PartitionWriter } from './partition-writer.ts';

/** `epk` is any key of the partition. @throws DatabaseError if this region may not write now. */
export async function logWitness(
  partition: PartitionWriter,
  epk: EffectivePartitionKey,
  key: RetryKey,
  witness: Witness,
): Promise<void> {
  if (!partition.replay.correctsRaces()) return;
  const transaction = partition.writes.begin(epk);
  transaction.retry = witnessRecord(key, witness);
  // An entry needs a change: this one is a notice about an id that no item can have.
  transaction.settle(itemKey(epk, ''), []);
  await transaction.commit();
}
