/**
 * A MongoDB change stream merges several logs by time, and must know that no earlier event can still come. So
 * it asks a shard, in this or another region, for its *feed heads*: the writes that each partition has so
 * far, and a time before which the shard will stamp no further write (`nextTime`).
 */
import { type Directory, isInShard } from '../../account/index.ts';
import { hybridTime, SPREAD_MS_MAX } from '../../causality/index.ts';
import { type PartitionHost, type PartitionReader, unfinishedIn } from '../../partition/index.ts';
import { traitsOf } from '../../resource/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import { servingPartition } from '../catalog/region-partitions.ts';
import type { Forwarder } from '../links/forwarder.ts';
import type { LogHead, LogHeads, LogHeadsRequest } from '../messages.ts';

interface LogHeadsOptions {
  readonly runtime: Pick<Runtime, 'nowMs'>;
  readonly region: string;
  readonly directory: Pick<Directory, 'state'>;
  readonly host: Pick<PartitionHost, 'get'>;
  readonly forwarder: Forwarder | undefined;
}

export async function logHeads(options: LogHeadsOptions, request: LogHeadsRequest): Promise<LogHeads> {
  const { runtime, region, host, forwarder } = options;
  const { state } = options.directory;
  const { servedBy = region, forwardTimeoutMs } = request;
  if (servedBy !== region && forwarder !== undefined)
    return (await forwarder.call(
      servedBy,
      { kind: 'logHeads', request },
      forwardTimeoutMs,
    )) as unknown as LogHeads;
  const heads = new Map<string, Map<string, LogHead>>();
  const listed: PartitionReader[] = [];
  for (const container of Object.values(state.containers)) {
    if (!traitsOf(container.definition.model).hasChangeStreams) continue;
    const own = new Map<string, LogHead>();
    for (const record of container.partitions) {
      const partition = isInShard(state, container, record) ? servingPartition(host, record) : undefined;
      if (partition === undefined) continue;
      const { vector, time } = partition.applied;
      own.set(record.id, { vector: [...vector.entries()], time });
      listed.push(partition);
    }
    if (own.size > 0) heads.set(container.rid, own);
  }
  const unfinished = unfinishedIn(listed);
  if (unfinished !== undefined) return unfinished.then(() => logHeads(options, request));
  const lastTime = listed.reduce((last, { applied }) => Math.max(last, applied.time), 0);
  // The next leader's clock resumes after the log. Its wall clock may be behind this one by the allowed
  // spread.
  const nextTime = Math.max(lastTime + 1, hybridTime(runtime.nowMs() - SPREAD_MS_MAX));
  await Promise.all(listed.flatMap((partition) => partition.settled(partition.applied.lsn) ?? []));
  return { revision: state.revision, nextTime, heads };
}
