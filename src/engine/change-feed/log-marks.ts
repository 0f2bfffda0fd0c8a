/** Tells a reader of many change feeds which of them have grown, without reading any. */
import type { Directory } from '../../account/index.ts';
import type { PartitionHost } from '../../partition/index.ts';
import { servingPartition } from '../catalog/region-partitions.ts';
import type { LogMarks, LogMarksRequest } from '../messages.ts';
import { fenceAt } from './time-fence.ts';

export async function logMarks(
  {
    directory,
    host,
  }: { readonly directory: Pick<Directory, 'state'>; readonly host: Pick<PartitionHost, 'get'> },
  { known, fenceTime }: LogMarksRequest,
): Promise<LogMarks> {
  if (fenceTime !== undefined) {
    const records = Object.values(directory.state.containers).flatMap(({ partitions }) => partitions);
    const open = records.flatMap((record) => servingPartition(host, record) ?? []);
    // A partition that fails has no further write to report.
    await Promise.allSettled(open.flatMap((partition) => fenceAt(partition, fenceTime) ?? []));
  }
  const { containers, revision } = directory.state;
  const marks = new Map<string, number>();
  let total = 0;
  for (const { rid, partitions } of Object.values(containers)) {
    const mark = partitions.reduce((sum, one) => sum + (servingPartition(host, one)?.durable.lsn ?? 0), 0);
    marks.set(rid, mark);
    total += mark;
  }
  const digest = `${revision} ${total}`;
  return { digest, marks: digest === known ? undefined : marks };
}
