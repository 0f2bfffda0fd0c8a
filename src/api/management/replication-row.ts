import type { JsonObject } from '../../base/index.ts';
import { nameOfOrigin } from './account-body.ts';
import type { Deployment, PartitionStatus, RegionStatus } from './deployment.ts';

/** A row of `GET /replication`. */
export function replicationRow(
  deployment: Deployment,
  status: RegionStatus,
  partition: PartitionStatus,
): JsonObject {
  const { container, pkRangeId, lsn, applied, bytes, siblings, tombstones, conflicts } = partition;
  return {
    container,
    pkRangeId,
    region: status.region,
    role: status.role,
    vector: Object.fromEntries(
      partition.vector.map(([origin, n]) => [nameOfOrigin(deployment.directory.state, origin), n]),
    ),
    lsn,
    applied,
    trimmed: partition.trimmed ?? 0,
    bytes,
    siblings,
    tombstones,
    conflicts,
    discarded: { ...partition.discarded },
    conditionRaces: partition.conditionRaces ?? 0,
    lag: partition.lag as unknown as JsonObject,
    lease: { ...partition.lease },
  };
}
