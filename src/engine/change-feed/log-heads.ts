/** Tells a change stream which writes exist in a shard of any region, and from which time later ones date. */
import { type Directory, isInShard } from '../../account/index.ts';
import { type HybridTime, hybridTime, type Origin, SPREAD_MS_MAX } from '../../causality/index.ts';
import type { PartitionHost, PartitionReader } from '../../partition/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import { servingPartition } from '../catalog/region-partitions.ts';
import type { Forwarder } from '../consistency/forwarding.ts';
import type { ContainerPath, RequestContext } from '../engine.ts';

export interface LogHeadsRequest extends RequestContext {
  /** The path of any container. */
  readonly path: ContainerPath;
  readonly shard: number;
}

interface LogHead {
  readonly vector: readonly (readonly [Origin, number])[];
  /** The time of the partition's latest change. */
  readonly time: HybridTime;
}

export interface LogHeads {
  /** The revision of the account that the shard knows. */
  readonly revision: number;
  /** Every write that the shard accepts from now on has at least this time, also after a restart. */
  readonly nextTime: HybridTime;
  /**
   * By container rid and partition id. It includes writes in flight, and omits partitions that are not open.
   */
  readonly heads: ReadonlyMap<string, ReadonlyMap<string, LogHead>>;
}

interface LogHeadsOptions {
  readonly runtime: Pick<Runtime, 'nowMs'>;
  readonly region: string;
  readonly directory: Pick<Directory, 'state'>;
  readonly host: Pick<PartitionHost, 'get'>;
  readonly forwarder: Forwarder | undefined;
}

export async function logHeads(
  { runtime, region, directory: { state }, host, forwarder }: LogHeadsOptions,
  request: LogHeadsRequest,
): Promise<LogHeads> {
  const { servedBy = region, forwardTimeoutMs } = request;
  if (servedBy !== region && forwarder !== undefined)
    return (await forwarder.call(
      servedBy,
      { kind: 'logHeads', request },
      forwardTimeoutMs,
    )) as unknown as LogHeads;
  const heads = new Map<string, Map<string, LogHead>>();
  let latest: PartitionReader | undefined;
  for (const container of Object.values(state.containers)) {
    if (container.definition.model?.api !== 'mongo') continue;
    const own = new Map<string, LogHead>();
    for (const record of container.partitions) {
      const partition = isInShard(state, container, record) ? servingPartition(host, record) : undefined;
      if (partition === undefined) continue;
      const { vector, time } = partition.applied;
      own.set(record.id, { vector: [...vector.entries()], time });
      if (time > (latest?.applied.time ?? 0)) latest = partition;
    }
    if (own.size > 0) heads.set(container.rid, own);
  }
  // The next leader's clock resumes after the log. Its wall clock may be behind this one by the allowed
  // spread.
  const nextTime = Math.max((latest?.applied.time ?? 0) + 1, hybridTime(runtime.nowMs() - SPREAD_MS_MAX));
  await latest?.settled(latest.applied.lsn);
  return { revision: state.revision, nextTime, heads };
}
