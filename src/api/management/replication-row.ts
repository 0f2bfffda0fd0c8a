import type { JsonObject } from '../../base/index.ts';
import { NO_LAG, type PairLag, rangeKey } from '../../monitor/index.ts';
import { nameOfOrigin } from './account-body.ts';
import type { Deployment, PartitionStatus, RegionStatus } from './deployment.ts';

/** A row of `GET /replication`. */
export function replicationRow(
  deployment: Deployment,
  status: RegionStatus,
  partition: PartitionStatus,
  lags: readonly PairLag[],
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
    lag: Object.fromEntries(
      Object.entries(partition.lag).map(([peer, known]) => {
        const ranges = lags.find((one) => one.region === status.region && one.peer === peer)?.ranges;
        return [peer, { ...(ranges === undefined ? known : (ranges.get(rangeKey(partition)) ?? NO_LAG)) }];
      }),
    ),
    lease: { ...partition.lease },
  };
}
