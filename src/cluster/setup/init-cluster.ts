import { createHash } from 'node:crypto';
import {
  type AccountState,
  applyCommand,
  CLUSTER_VERSION,
  logAccount,
  namesOfVersion,
  securityOf,
  shardNumbers,
  shardsToAdd,
} from '../../account/index.ts';
import type { Logger } from '../../base/index.ts';
import { type StartOptions, WELL_KNOWN_KEY } from '../../config/index.ts';
import { type Durability, readKeyFile } from '../../log/index.ts';
import { createNodeDisk, createNodeRuntime } from '../../runtime/index.ts';
import { checkNewRegions, checkSameAccount, KEY_DOWNGRADE_REFUSAL, newAccount } from '../../server/index.ts';
import { ClusterError } from '../cluster-error.ts';
import type { Bindings } from '../logs/log-bindings.ts';
import { LoggedValue } from '../logs/logged-value.ts';
import type { BalancedEndpoint } from '../membership/member.ts';
import { ADMIN, type ClusterDescription, respelled, writeCredentials } from './credentials.ts';
import { directoryHome, fillLog, fixedCoordinator, type HomeContext } from './homes.ts';
import { ImportedServer } from './import-server.ts';
import { newestKeyOf } from './node-keys.ts';

export interface ClusterPlan {
  readonly folder: string;
  readonly directory: string;
  readonly endpoints: readonly BalancedEndpoint[];
  /** The account's settings. */
  readonly start: StartOptions;
  readonly key: string | undefined;
  readonly lease: number;
  /** True unless given. */
  readonly requireSignIn?: boolean | undefined;
  readonly shards?: number | undefined;
  readonly logDurability: Durability;
  /** A data directory to import, and one line `[REGION=]URL` for each log that receives it. */
  readonly from?: string | undefined;
  readonly log?: string | undefined;
}

/** Creates a cluster and returns the paths of its files. After a failure it can simply be run again. */
export async function initCluster(plan: ClusterPlan, logger: Logger): Promise<string[]> {
  const { folder, directory, endpoints, from, start } = plan;
  const runtime = createNodeRuntime();
  const disk = createNodeDisk();
  if ((await disk.list(folder)).some((name) => name === `${ADMIN}.json` || name.startsWith('ca.')))
    throw new ClusterError(`${folder} already holds credentials; see orrery cluster credentials`);
  const key =
    plan.key ??
    createHash('sha512')
      .update(runtime.uuid() + runtime.uuid())
      .digest('base64');
  const cluster: ClusterDescription = {
    clusterId: runtime.uuid(),
    directory,
    directoryDurability: plan.logDurability,
    leaseMs: plan.lease,
    key,
    requireSignIn: plan.requireSignIn ?? true,
    endpoints,
    ...(start.tls.names.length > 0 && { tlsNames: start.tls.names }),
  };
  const encryption = newestKeyOf(await readKeyFile({ runtime, disk }, start.settings.encryptionKeyFile));
  const context = { runtime, disk, cluster, encryption, owner: 'init', data: folder };
  if (from === undefined) {
    checkNewRegions(start);
    return publish(context, forCluster(newAccount(start, runtime.uuid()), plan.shards), {});
  }
  const source = await ImportedServer.open({ ...context, logger }, from);
  try {
    checkSameAccount(source.account, { ...start, given: start.given.filter((name) => name !== 'regions') });
    if (key === WELL_KNOWN_KEY && securityOf(source.account).hasHadOwnKey && !start.allowKeyDowngrade)
      throw new ClusterError(KEY_DOWNGRADE_REFUSAL);
    const bindings = await source.copyLogs(plan.log?.split('\n') ?? [], plan.logDurability);
    const imported = {
      ...cluster,
      endpoints: respelled(endpoints, source.account.regions),
      regionSpellings: start.regions,
    };
    const account = forCluster(source.account, plan.shards);
    const files = await publish({ ...context, cluster: imported }, account, bindings, source);
    await source.markMoved();
    return files;
  } finally {
    await source.close();
  }
}

/**
 * An imported account keeps its shards, and may gain more. No node of an older release exists yet,
 * so the first clients need not wait until the coordinator has heard every node's version.
 */
function forCluster(given: AccountState, count: number | undefined): AccountState {
  const account = applyCommand(given, {
    kind: 'enableFeatures',
    features: namesOfVersion(CLUSTER_VERSION),
  }).state;
  const command = shardsToAdd(account, count);
  return command === undefined ? account : applyCommand(account, command).state;
}

async function publish(
  context: HomeContext,
  given: AccountState,
  bindings: Bindings,
  imported?: ImportedServer,
): Promise<string[]> {
  const { cluster, data: folder } = context;
  // The mark keeps a restored backup from being opened with the public key.
  const account =
    cluster.key === WELL_KNOWN_KEY
      ? given
      : applyCommand(given, { kind: 'changeSecurity', security: { hasHadOwnKey: true } }).state;
  if (fixedCoordinator(cluster) !== undefined) {
    await imported?.warnOfControlPlane();
    return writeCredentials(folder, { ...cluster, account, bindings });
  }
  await fillLog(await directoryHome(context), async ({ log }) => {
    await (await LoggedValue.open<Bindings>(log, {})).update(() => bindings);
    await imported?.copyControlPlane(log, (tenant) => forCluster(tenant, shardNumbers(account).length));
    await logAccount(log, account);
  });
  return writeCredentials(folder, cluster);
}
