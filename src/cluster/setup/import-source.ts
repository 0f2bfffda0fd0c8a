/**
 * Copies one account of a stopped `orrery start` server into a cluster's logs: every shard's entries and
 * checkpoints, and the account's metadata. Each region keeps its *origin*, the replica id under which it
 * numbers its writes, so the old directory must never run again.
 */
import {
  type AccountState,
  foldedRegionName,
  isInShard,
  logAccount,
  loggedAccount,
  shardNumbers,
  shardState,
  spellingAmong,
} from '../../account/index.ts';
import { createFileBlobStore, type Durability, type Log, openFileLog } from '../../log/index.ts';
import { parseCheckpointName } from '../../partition/index.ts';
import {
  caughtUpOrigin,
  checkpointFolder,
  DataDirectory,
  demandKnownLog,
  needsCatchingUp,
  type RegionPaths,
  shardPaths,
  slug,
} from '../../region/index.ts';
import { ClusterError } from '../cluster-error.ts';
import type { Bindings } from '../logs/log-bindings.ts';
import { type Leadership, streamOf } from '../logs/log-home.ts';
import { fillLog, type HomeContext, logHomes } from './homes.ts';

const COPY_BYTES = 1 << 20;

/** One account's data directory in a stopped server, locked while it is imported under the same origins. */
export class ImportSource {
  readonly account: AccountState;
  readonly #context: HomeContext;
  readonly #data: DataDirectory;
  readonly #accountLog: Log;

  private constructor(context: HomeContext, data: DataDirectory, accountLog: Log, account: AccountState) {
    this.#context = context;
    this.#data = data;
    this.#accountLog = accountLog;
    this.account = { ...account, tokenSecret: account.tokenSecret ?? context.runtime.uuid() };
  }

  static async open(context: HomeContext, path: string): Promise<ImportSource> {
    const empty = new ClusterError(`${path} is not the data directory of a server`);
    if (!(await context.disk.list(path)).includes('account')) throw empty;
    const data = await DataDirectory.open(context.disk, path);
    const log = await data.openAccount(context.runtime);
    const account = await loggedAccount(log);
    if (account !== undefined) return new ImportSource(context, data, log, account);
    await log.close();
    throw empty;
  }

  /** Throws unless every region can be copied. */
  async check(targets: readonly string[]): Promise<void> {
    for (const { name, origin } of this.account.regions)
      await this.#check(name, origin, urlOf(targets, name));
  }

  /** `targets`: `[REGION=]URL` each. A `file` target becomes the node's folder `<region>.data`. */
  async copyLogs(
    targets: readonly string[],
    durability: Durability,
    streamPrefix: string,
  ): Promise<Bindings> {
    const given = this.#context.cluster.endpoints.map(({ name }) => name);
    const bindings: Record<string, string> = {};
    for (const { name, origin } of this.account.regions) {
      const context = {
        ...this.#context,
        data: `${this.#context.data}/${slug(spellingAmong(given, name))}.data`,
      };
      const homeOf = await logHomes(context, `${urlOf(targets, name)}`, durability);
      for (const shard of shardNumbers(this.account)) {
        const stream = streamPrefix + streamOf(origin, { shard });
        await fillLog(homeOf(stream), async (target) => {
          if (target.log.partitions().length > 0) throw new ClusterError(`${context.data} is not empty`);
          await this.#copyShard(shardPaths(this.#data.region(name), shard), target);
          bindings[stream] = target.identity;
        });
      }
    }
    return bindings;
  }

  /** Makes servers refuse the old directory: one that ran on it would reuse the cluster's write numbers. */
  markMoved(): Promise<void> {
    return this.#data.markMoved();
  }

  close(): Promise<void> {
    return this.#accountLog.close();
  }

  async #check(name: string, origin: number, url: string | undefined): Promise<void> {
    const { disk, cluster } = this.#context;
    if (
      url === undefined ||
      !cluster.endpoints.some((one) => foldedRegionName(one.name) === foldedRegionName(name))
    )
      throw new ClusterError(`the imported region '${name}' needs a --region and a --log`);
    if (
      needsCatchingUp(this.account, name) &&
      (await caughtUpOrigin(disk, this.#data.region(name).root)) !== origin
    )
      throw new ClusterError(`the region '${name}' has not caught up; run the server until it is ready`);
    for (const shard of shardNumbers(this.account)) {
      const paths = shardPaths(this.#data.region(name), shard);
      await demandKnownLog(disk, { paths, origin, shard });
      if (await this.#lacksCheckpoint(paths, shard))
        throw new ClusterError(
          `the region '${name}' has lost checkpoints; run the server, which writes them again`,
        );
    }
  }

  /** A cluster imports no stores, so only a checkpoint can give it what a trimmed log has held. */
  async #lacksCheckpoint(paths: RegionPaths, shard: number): Promise<boolean> {
    const names = await createFileBlobStore(this.#context.disk, checkpointFolder(paths.root)).list();
    const saved = new Set(names.map((name) => parseCheckpointName(name)?.partition));
    const state = shardState(this.account, shard);
    const own = Object.values(state.containers).flatMap((container) =>
      container.partitions.filter((one) => isInShard(state, container, one)),
    );
    const log = await openFileLog({ ...this.#context, directory: paths.log });
    const isLacking = own.some(
      ({ number, ancestors = [] }) =>
        log.head(number) > 1 && ![number, ...ancestors].some((one) => saved.has(one)),
    );
    await log.close();
    return isLacking;
  }

  async #copyShard(paths: RegionPaths, target: Leadership): Promise<void> {
    const log = await openFileLog({ ...this.#context, directory: paths.log });
    await copyLog(log, target.log).finally(() => log.close());
    const blobs = createFileBlobStore(this.#context.disk, checkpointFolder(paths.root));
    for (const blob of await blobs.list()) {
      const size = await blobs.size(blob);
      for (let offset = 0; offset === 0 || offset < size; offset += COPY_BYTES)
        await target.blobs?.write(blob, offset, await blobs.read(blob, offset, COPY_BYTES));
      await target.blobs?.sync(blob);
    }
    await logAccount(target.log, this.account);
  }
}

function urlOf(targets: readonly string[], region: string): string | undefined {
  return (
    targets
      .find((one) => foldedRegionName(one).startsWith(`${foldedRegionName(region)}=`))
      ?.replace(/^.*?=/, '') ?? targets.find((one) => !/^[^=:]+=/.test(one))
  );
}

async function copyLog(from: Log, to: Log): Promise<void> {
  for (const partition of from.partitions()) {
    let tail = from.head(partition) - 1;
    if (tail > 0) await to.startAt(partition, tail);
    while (tail < from.tail(partition))
      tail = await to.append(partition, tail, await from.read(partition, tail + 1, COPY_BYTES));
  }
}
