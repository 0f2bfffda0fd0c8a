/** The step in which a partition decides and logs one write. */
import { asBuffer } from '../../base/index.ts';
import { epkOf, etagOf, type ItemKey, type PartitionWriter } from '../../partition/index.ts';
import { successOf } from './batch-operation.ts';
import type { Decide, ItemDecision, ItemLocation } from './item-decision.ts';
import { type FirstReply, firstReplies, recordOf } from './repeated-requests.ts';

export type DecideIn = (
  visible: Parameters<Decide>[0],
  partition: PartitionWriter,
  key: ItemKey,
) => ItemDecision;

/** A write that its client may send again, and the item that it has sent. */
export interface Repeatable {
  readonly requestId?: string | undefined;
  readonly body?: Buffer | undefined;
}

/** Logs the write with a retry record, unless the partition has one of this request already. */
export async function commitOnce(
  place: ItemLocation,
  decide: DecideIn,
  requestId: string,
  body: Buffer | undefined,
): Promise<Omit<FirstReply, 'log'>> {
  const { handle, partition, key } = place;
  const earlier = firstReplies(partition, requestId, [body]);
  if (earlier !== undefined) return (await earlier)[0] as FirstReply;
  const transaction = partition.writes.begin(epkOf(key));
  transaction.decision = place.decision;
  let reply: FirstReply;
  try {
    const old = transaction.get(key);
    const decision = decide(old, partition, key);
    const seen = transaction.write(key, decision.intent);
    reply = successOf(handle, decision, old, seen);
    transaction.retry = recordOf(requestId, { replies: [reply], sent: [body], writeCount: 1, seen });
  } catch (error) {
    await transaction.rollBack();
    throw error;
  }
  const put = (await transaction.commit()).puts.get(key);
  return { ...reply, etag: put && etagOf(put), body: put && asBuffer(put.body) };
}
