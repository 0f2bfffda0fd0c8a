/**
 * Deletes the logs and stores that a region had under an *origin*, its replica id. That is needed when the
 * region is wiped, which gives it a new origin and new logs, or when its account is deleted. Only a log's
 * leader may change it, so the node claims each log first.
 */
import {
  type AccountState,
  DEFAULT_LOG_GROUP,
  type ShardLog,
  shardLogOf,
  shardNumbers,
} from '../../account/index.ts';
import type { Origin } from '../../causality/index.ts';
import { type Disk, type Runtime, sleep } from '../../runtime/index.ts';
import { ClusterError } from '../cluster-error.ts';
import { dropPartitions } from '../tenants/roster.ts';
import { homeIn, type LogGroups } from './log-groups.ts';
import { type Leadership, type LogHome, streamOf } from './log-home.ts';

export interface EraseOptions extends LogGroups {
  readonly shared: { readonly runtime: Runtime; readonly disk: Disk };
  /** The node's folder. */
  readonly data: string;
  /** Set for a tenant. */
  readonly streamPrefix?: string;
  readonly dropStore: (path: string) => Promise<void>;
  /** Ends the wait for a log that another node leads. */
  readonly isStopped: () => boolean;
}

const POLL_MS = 250;

/** Empties the logs that the node's region has under `origin`, and deletes the node's stores of them. */
export async function eraseOrigin(
  options: EraseOptions,
  account: AccountState,
  origin: Origin,
): Promise<void> {
  await eraseRetired(options, account, origin);
  for (const shard of shardNumbers(account)) await eraseShard(options, origin, shardLogOf(account, shard));
}

/** Erases the retired shards of which the node has a folder. That is deleted last, in case of a crash. */
export async function eraseRetired(
  options: EraseOptions,
  { retiredShards = [] }: AccountState,
  origin: Origin,
): Promise<void> {
  const { shared, data, streamPrefix = '' } = options;
  for (const log of retiredShards) {
    const folder = `${data}/${streamPrefix}${streamOf(origin, log)}`;
    if ((await shared.disk.list(folder)).length === 0) continue;
    await eraseShard(options, origin, log);
    await shared.disk.removeTree(folder);
  }
}

async function eraseShard(options: EraseOptions, origin: Origin, log: ShardLog): Promise<void> {
  const { data, streamPrefix = '' } = options;
  const stream = streamPrefix + streamOf(origin, log);
  const home = homeIn(options, log.logGroup ?? DEFAULT_LOG_GROUP, stream);
  try {
    const leadership = await claim(options, home);
    await empty(leadership).finally(() => leadership.log.close());
  } finally {
    home.close?.();
  }
  await options.dropStore(`${data}/${stream}/store`);
}

/**
 * Erases what a wipe has left of the node's region. The node's folders show which retired origins were its
 * region's. Each folder is deleted last, so that a node that crashes meanwhile starts over.
 */
export async function eraseWiped(options: EraseOptions, account: AccountState): Promise<void> {
  const { shared, data, streamPrefix = '' } = options;
  for (const origin of account.retiredOrigins) {
    const folder = `${data}/${streamPrefix}origin-${origin}`;
    if ((await shared.disk.list(folder)).length === 0) continue;
    await eraseOrigin(options, account, origin);
    await shared.disk.removeTree(folder);
  }
}

async function claim({ shared, isStopped }: EraseOptions, home: LogHome): Promise<Leadership> {
  for (;;) {
    if (isStopped()) throw new ClusterError('the node is stopping');
    const leadership = await home.poll();
    if (leadership !== undefined) return leadership;
    await sleep(shared.runtime, POLL_MS);
  }
}

async function empty({ log, blobs, offloader }: Leadership): Promise<void> {
  for (const name of (await blobs?.list()) ?? []) await blobs?.remove(name);
  await dropPartitions(log);
  await offloader?.erase();
}
