/** Applies an update request to a running account, in an order that keeps every intermediate state valid. */
import { isDeepStrictEqual } from 'node:util';
import {
  clusterVersionOf,
  findRegion,
  RESTORE_WINDOW_VERSION,
  securityOf,
  servingRegions,
} from '../../../account/index.ts';
import type { BackupPolicy } from '../../../monitor/index.ts';
import type { HostedAccount } from '../hosted-account.ts';
import type { AccountRequest } from './account-request.ts';
import type { Operations } from './operations.ts';

export async function updateAccount(
  hosted: HostedAccount,
  wanted: AccountRequest,
  operations: Pick<Operations, 'until'>,
  nowMs: number,
): Promise<void> {
  const { directory, changes } = hosted;
  const { security, consistency, regions, multipleWriteRegions, automaticFailover } = wanted;
  const old = securityOf(directory.state);
  if (!isDeepStrictEqual({ ...old, ...security }, old))
    await directory.execute({ kind: 'changeSecurity', security });
  for (const setting of ['burstCapacity', 'serverless'] as const) {
    const isOn = wanted[setting];
    if (isOn !== undefined && isOn !== (directory.state[setting] ?? false))
      await directory.execute({ kind: 'changeRateLimiting', setting, isOn });
  }
  const { perPartitionFailover: isOn } = wanted;
  if (isOn !== undefined && isOn !== (directory.state.perPartitionFailover ?? false))
    await directory.execute({ kind: 'changePerPartitionFailover', isOn });
  if (wanted.backupPolicy !== undefined) await setBackupPolicy(hosted, wanted.backupPolicy, nowMs);
  const { historyMinutes: minutes } = wanted;
  if (minutes !== undefined && minutes !== (directory.state.historyMinutes ?? 0))
    await directory.execute({ kind: 'changeHistory', minutes });
  const limit =
    wanted.totalThroughputLimit === directory.state.totalThroughputLimit
      ? undefined
      : wanted.totalThroughputLimit;
  // Order matters: a lower throughput limit may fit only after a region is removed, and a new region only
  // after the limit is raised.
  const shrinks = regions !== undefined && regions.length < directory.state.regions.length;
  if (limit !== undefined && !shrinks) await directory.execute({ kind: 'changeThroughputLimit', limit });
  // A planned failover needs automatic failover off, and Strong needs a single write region.
  if (!automaticFailover) await setAutomaticFailover(hosted, false);
  if (!multipleWriteRegions) await changes.changeWriteMode(false);
  // `isUnsafe` skips the minimum of the staleness bounds: they were already checked against the final number
  // of regions.
  if (!isDeepStrictEqual(consistency, directory.state.consistency))
    await directory.execute({ kind: 'changeConsistency', consistency, isUnsafe: true });
  if (multipleWriteRegions) await changes.changeWriteMode(true);
  if (regions !== undefined) {
    const unwanted = directory.state.regions.filter(({ name }) => !regions.includes(name));
    for (const region of regions.filter((name) => !findRegion(directory.state, name))) {
      await changes.add(region);
      await untilJoined(hosted, region, operations);
    }
    for (const { name } of unwanted) await changes.remove(name, { isForced: false });
    await applyPriorities(hosted, regions);
  }
  if (limit !== undefined && shrinks) await directory.execute({ kind: 'changeThroughputLimit', limit });
  if (automaticFailover) await setAutomaticFailover(hosted, true);
}

/** During a rolling upgrade, the control plane opens the window once the cluster version has risen. */
async function setBackupPolicy(
  { directory, monitor }: HostedAccount,
  policy: BackupPolicy,
  timeMs: number,
): Promise<void> {
  const { state } = directory;
  const keepMs = policy.retentionMs;
  if (keepMs !== (state.restoreWindow?.keepMs ?? 0) && clusterVersionOf(state) >= RESTORE_WINDOW_VERSION)
    await directory.execute({ kind: 'moveRestoreWindow', keepMs, timeMs });
  await monitor.backups.setPolicy(policy);
}

export function untilJoined(
  { directory }: HostedAccount,
  region: string,
  operations: Pick<Operations, 'until'>,
): Promise<void> {
  return operations.until(() => findRegion(directory.state, region)?.phase !== 'joining');
}

/**
 * Sets the failover priorities. With one write region, a new first region means a planned failover. Offline
 * regions stay last.
 */
export async function applyPriorities(
  { directory, changes }: HostedAccount,
  order: readonly string[],
): Promise<void> {
  const serving = () => servingRegions(directory.state).map(({ name }) => name);
  const [first = ''] = order;
  if (!directory.state.multipleWriteRegions && first !== serving()[0]) await changes.failOver(first);
  const regions = order.filter((name) => serving().includes(name));
  if (!isDeepStrictEqual(regions, serving())) await directory.execute({ kind: 'changePriorities', regions });
}

async function setAutomaticFailover({ directory }: HostedAccount, isOn: boolean): Promise<void> {
  if (directory.state.automaticFailover !== isOn)
    await directory.execute({ kind: 'changeAutomaticFailover', isOn });
}
