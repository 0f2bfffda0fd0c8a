/** Takes a running account back to an earlier state, by the changes that a user would make. */
import { isDeepStrictEqual } from 'node:util';
import {
  type AccountState,
  editMongoAccess,
  hasAllAnswered,
  isRateLimited,
  KEY_KINDS,
  mongoAccessOf,
  NO_THROUGHPUT_LIMIT,
  roleOf,
  securityOf,
} from '../../account/index.ts';
import { awaitPropagation, type Deployment } from '../../api/management/index.ts';
import { type HostedAccount, untilJoined, updateAccount } from '../../api/provider/index.ts';
import type { Settings } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { type Runtime, waitUntil } from '../../runtime/index.ts';

interface AccountResetOptions {
  readonly runtime: Runtime;
  readonly deployment: Deployment;
  readonly settings: Settings;
  readonly hosted: HostedAccount;
}

const JOINING = { pollMs: 20, timeoutMs: 60_000 };

/** Leaves databases as they are. All regions must run. @throws DatabaseError if a change is refused. */
export async function resetAccount(options: AccountResetOptions, first: AccountState): Promise<void> {
  const { runtime, deployment, hosted } = options;
  const { directory, changes } = deployment;
  const waiter = {
    async until(condition: () => boolean): Promise<void> {
      if (await waitUntil(runtime, condition, JOINING)) return;
      throw new DatabaseError('ServiceUnavailable', 'A region did not catch up in time.');
    },
  };
  // The other changes need regions that are online, and whose roles follow from the write mode.
  for (const { name, phase } of directory.state.regions) {
    if (phase === 'offline') await changes.bringOnline(name);
    await untilJoined(hosted, name, waiter);
  }
  for (const region of directory.state.regions)
    if (roleOf(directory.state, region) === region.role) await changes.changeRole(region.name, 'read-write');
  const [present, regions] = [namesOf(directory.state), namesOf(first)];
  const wanted = requestFor(first, directory.state);
  const update = (changed: Partial<typeof wanted>) =>
    updateAccount(hosted, { ...wanted, ...changed }, waiter, runtime.nowMs());
  // An added region may be the write region, so it leaves only after the first one has taken over again.
  const meanwhile = { automaticFailover: false, totalThroughputLimit: undefined };
  await update({ ...meanwhile, regions: [...new Set([...present, ...regions])] });
  await waiter.until(() => directory.state.regions.every((one) => hasAllAnswered(directory.state, one)));
  await update({ ...meanwhile, regions: [...new Set([...regions, ...present])] });
  await update({ regions });
  for (const region of first.regions) {
    await changes.changeRole(region.name, roleOf(first, region));
    if (region.phase === 'offline') await changes.takeOffline(region.name);
  }
  await resetOwnSettings(options, first);
  await awaitPropagation(options);
}

function namesOf({ regions }: AccountState): string[] {
  return regions.map(({ name }) => name);
}

function requestFor(first: AccountState, present: AccountState): Parameters<typeof updateAccount>[1] {
  const { mongo: _, keys, ...security } = securityOf(first);
  // `changeSecurity` keeps a key that the command does not name.
  const changedKeys = KEY_KINDS.filter((kind) => keys[kind]?.salt !== securityOf(present).keys[kind]?.salt);
  const { disableKeyBasedMetadataWriteAccess: isLocked } = securityOf(present);
  return {
    regions: undefined,
    multipleWriteRegions: first.multipleWriteRegions,
    automaticFailover: first.automaticFailover,
    perPartitionFailover: first.perPartitionFailover ?? false,
    burstCapacity: first.burstCapacity ?? false,
    totalThroughputLimit: first.totalThroughputLimit ?? (present.totalThroughputLimit && NO_THROUGHPUT_LIMIT),
    historyMinutes: first.historyMinutes ?? 0,
    backupPolicy: undefined,
    consistency: first.consistency,
    security: {
      ...(isLocked && { disableKeyBasedMetadataWriteAccess: false }),
      ...security,
      ...(changedKeys.length > 0 && {
        keys: Object.fromEntries(changedKeys.map((kind) => [kind, keys[kind]])),
      }),
    },
    labels: {},
  };
}

/** The settings that an update of the resource provider cannot name. */
async function resetOwnSettings(
  { deployment: { directory }, settings }: AccountResetOptions,
  first: AccountState,
): Promise<void> {
  const { state } = directory;
  if (!isDeepStrictEqual(state.topology, first.topology))
    await directory.execute({ kind: 'changeTopology', topology: first.topology });
  const [balances, limits] = [first.balancing ?? true, isRateLimited(first, settings)];
  if ((state.balancing ?? true) !== balances)
    await directory.execute({ kind: 'changeBalancing', isOn: balances });
  if (isRateLimited(state, settings) !== limits)
    await directory.execute({ kind: 'changeRateLimiting', setting: 'rateLimit', isOn: limits });
  const access = mongoAccessOf(first);
  if (!isDeepStrictEqual({ ...mongoAccessOf(state), version: access.version }, access))
    await editMongoAccess(directory, () => access);
}
