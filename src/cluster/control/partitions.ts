/**
 * The partitions of the directory's log and of a node's own log, besides partition 1, which holds the
 * account.
 */
import type { Log, Lsn, PartitionNumber } from '../../log/index.ts';

/** The bindings in the directory's log, and the known nodes in a node's. */
export const VALUE_PARTITION = 2;
export const DOCUMENTS_PARTITION = 3;
export const NEW_AUDIT_PARTITION = 4;
export const AUDIT_PAGES_PARTITION = 5;
export const ROSTER_PARTITION = 6;
/** Only in a node's log; see logs/log-witnesses.ts. */
export const REFUSED_LOGS_PARTITION = 7;
/** From this number on, each tenant has two partitions, which it sees as its partitions 1 and 2. */
export const TENANT_PARTITIONS = 16;

const READ_BYTES = 4 << 20;

/** The entries from `fromLsn` or the head, whichever is later, to the tail. */
export async function* entriesOf(
  log: Log,
  partition: PartitionNumber,
  fromLsn: Lsn = 1,
): AsyncIterable<readonly [Lsn, Buffer]> {
  for (let lsn = Math.max(fromLsn, log.head(partition)); lsn <= log.tail(partition);)
    for (const entry of await log.read(partition, lsn, READ_BYTES)) yield [lsn++, Buffer.from(entry)];
}
