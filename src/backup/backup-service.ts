/**
 * The server's side of a backup: it picks a region, and adds the account's history to that region's data.
 *
 * `orrery backup` begins each pass by asking for a *listing*: the region's logs with their first and last
 * entries, its checkpoints, and the account's changes since the last pass. Its other requests, such as for
 * the bytes, go straight to that region.
 */

import { createHash } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import {
  type AccountState,
  CLUSTER_VERSION_MIN,
  clusterVersionOf,
  lineagesOf,
  movesOf,
  partsOf,
  readAccountHistory,
  regionsWithOwnWrites,
  servingRegions,
} from '../account/index.ts';
import type { BackupListing, BackupRequest, Deployment, RegionListing } from '../api/management/index.ts';
import { joinSkews } from '../causality/index.ts';
import { DatabaseError } from '../errors/index.ts';
import type { Log } from '../log/index.ts';
import { hasAllOf } from '../region/index.ts';
import { type Runtime, sleep } from '../runtime/index.ts';

export interface BackupServiceOptions {
  readonly runtime: Runtime;
  readonly deployment: Pick<Deployment, 'directory' | 'status' | 'backup'>;
  /** The log of the account directory. */
  readonly accountLog: Log;
  /** Adds to a listing. */
  readonly extras?: Pick<BackupListing, 'retentionMs' | 'restores' | 'accountIds'>;
}

/** How long a listing waits for the writes of the other regions. */
const CATCH_UP_MS = 3_000;
const POLL_MS = 25;

/** @throws DatabaseError `ServiceUnavailable` when the region is down. */
export async function serveBackup(options: BackupServiceOptions, request: BackupRequest): Promise<Buffer> {
  if (request.kind !== 'list') return askRegion(options, request);
  const { runtime, deployment, accountLog } = options;
  // The current millisecond is excluded, since more writes may still fall into it.
  const atMs = Math.floor(runtime.nowMs()) - 1;
  const { name, origin } = await chooseRegion(options, request);
  const unreached = await catchUp(options, name);
  const tails = origin === request.origin ? request.tails : {};
  const copiedFrom = movedLogs(deployment.directory.state);
  const held = JSON.parse(
    (await askRegion(options, { ...request, origin, tails })).toString(),
  ) as RegionListing;
  // The account is read after the logs are listed, so that it knows every partition in them.
  const { revision, tokenSecret } = deployment.directory.state;
  const account =
    request.revision === revision ? { changes: [] } : await readAccountHistory(accountLog, request.revision);
  const { state } = deployment.directory;
  // An older command would label the backup with a format that its own release restores, and cannot start.
  if (clusterVersionOf(state) > (request.clusterVersion ?? CLUSTER_VERSION_MIN))
    throw new DatabaseError(
      'BadRequest',
      "The account is newer than this command; use the server's version.",
    );
  // A partition move has finished meanwhile, so the listing of its copy may be incomplete: list again.
  if (!isDeepStrictEqual(movedLogs(state), copiedFrom)) return serveBackup(options, request);
  const unfinished = new Set(
    movesOf(state)
      .flatMap(partsOf)
      .map(({ copy }) => copy.number),
  );
  const logs = held.logs.filter(({ partition }) => !unfinished.has(partition));
  const bases = held.bases.filter((base) => !unfinished.has(Number.parseInt(base.name, 10)));
  const fingerprint = createHash('sha256').update(tokenSecret).digest('hex');
  const statuses = await Promise.all(state.regions.map((region) => deployment.status(region.name)));
  const listing: BackupListing = {
    ...held,
    ...options.extras,
    logs,
    bases,
    fingerprint,
    origin,
    atMs,
    unreached,
    endMs: runtime.nowMs(),
    clockSkews: joinSkews(statuses.flatMap((status) => status?.clockSkews ?? [])),
    account,
    ...(state.move !== undefined && { copiedFrom }),
  };
  return Buffer.from(JSON.stringify(listing));
}

/** See `BackupListing.copiedFrom`. */
function movedLogs({ containers }: AccountState): Record<number, readonly number[]> {
  const histories = Object.values(containers).flatMap(({ partitions }) => partitions.map(lineagesOf));
  return Object.fromEntries(
    histories.flatMap((lineages) => lineages.slice(1).map(([copy], index) => [copy, lineages[index]])),
  );
}

async function askRegion({ deployment }: BackupServiceOptions, request: BackupRequest): Promise<Buffer> {
  const region = deployment.directory.state.regions.find(({ origin }) => origin === request.origin);
  const answer = region && (await deployment.backup?.(region.name, request));
  if (answer !== undefined) return answer;
  throw new DatabaseError('ServiceUnavailable', 'The region that is being backed up is not running.');
}

/** Prefers the region of the last pass if it is serving, since any other region means a full copy. */
async function chooseRegion({ deployment }: BackupServiceOptions, request: BackupRequest) {
  const regions = servingRegions(deployment.directory.state);
  for (const region of [...regions.filter(({ origin }) => origin === request.origin), ...regions]) {
    if ((await deployment.status(region.name))?.isServing) return region;
  }
  throw new DatabaseError('ServiceUnavailable', 'No region is serving.');
}

/**
 * Waits until `source` has the write regions' current writes. Returns the regions whose writes it may lack.
 */
async function catchUp({ runtime, deployment }: BackupServiceOptions, source: string): Promise<string[]> {
  const { state } = deployment.directory;
  const writers = [
    ...(state.multipleWriteRegions ? state.regions : state.regions.slice(0, 1)),
    // These include the write region of a shard, and one that a forced failover has deposed.
    ...Object.values(state.containers).flatMap((container) => regionsWithOwnWrites(state, container)),
  ];
  const others = [...new Set(writers.map(({ name }) => name))].filter((name) => name !== source);
  const goals = await Promise.all(
    others.map(async (name) => ({ name, goal: await deployment.status(name) })),
  );
  const deadlineMs = runtime.monotonicMs() + CATCH_UP_MS;
  for (;;) {
    const own = await deployment.status(source);
    const { containers } = deployment.directory.state;
    const lacking = goals.filter(({ goal }) => {
      const partitions = goal?.partitions.filter(({ container }) => container in containers);
      return own === undefined || partitions === undefined || !hasAllOf(own, { partitions });
    });
    if (lacking.every(({ goal }) => goal === undefined) || runtime.monotonicMs() >= deadlineMs)
      return lacking.map(({ name }) => name);
    await sleep(runtime, POLL_MS);
  }
}
