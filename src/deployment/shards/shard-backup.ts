/**
 * A backup first asks a region for a *listing* of its logs and checkpoints, and then for the bytes of each.
 * This class joins the listings of all shards, and sends each later request to the shard that listed its
 * partition. A checkpoint's name begins with the number of its partition.
 */
import type { BackupRequest, RegionListing } from '../../api/management/index.ts';

/** Makes the shards of a region look like one log to a backup. Partition numbers are account-wide. */
export class ShardBackup {
  /** From the listings, since the account forgets a deleted container before the backup has copied it. */
  readonly #shardOfPartition = new Map<number, number>();

  /** Undefined if a shard that is needed does not answer. */
  async serve(
    request: BackupRequest,
    shards: readonly number[],
    ask: (shard: number) => Promise<Buffer | undefined>,
  ): Promise<Buffer | undefined> {
    if (shards.length === 1) return ask(0);
    if (request.kind !== 'list' && request.kind !== 'release') {
      const partition =
        request.kind === 'entries' || request.kind === 'stageEntries'
          ? request.partition
          : Number.parseInt(request.name, 10);
      const shard = this.#shardOfPartition.get(partition);
      return shard === undefined ? undefined : ask(shard);
    }
    const answers = await Promise.all(shards.map(ask));
    if (answers.includes(undefined)) return undefined;
    if (request.kind === 'release') return answers[0];
    const listings = answers.map((answer) => JSON.parse(String(answer)) as RegionListing);
    // Every shard of a container lists all of its partitions, those of other shards as empty.
    const longest = new Map<number, RegionListing['logs'][number]>();
    for (const [shard, { logs }] of listings.entries()) {
      for (const log of logs.filter(({ partition, tail }) => tail > (longest.get(partition)?.tail ?? -1))) {
        longest.set(log.partition, log);
        this.#shardOfPartition.set(log.partition, shard);
      }
    }
    for (const [shard, { bases, newest }] of listings.entries())
      for (const { name } of [...bases, ...newest])
        this.#shardOfPartition.set(Number.parseInt(name, 10), shard);
    const endpoints = new Set(listings.map(({ stagesAt }) => stagesAt));
    const listing: RegionListing = {
      logs: [...longest.values()],
      bases: listings.flatMap(({ bases }) => bases),
      newest: listings.flatMap(({ newest }) => newest),
      stagesAt: endpoints.size === 1 ? listings[0]?.stagesAt : undefined,
    };
    return Buffer.from(JSON.stringify(listing));
  }
}
