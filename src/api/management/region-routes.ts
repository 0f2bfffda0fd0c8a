/** The management routes that list, add and remove regions, change their roles, and fail over. */
import {
  type ContainerRecord,
  DEFAULT_LOG_GROUP,
  deciderOf,
  displayedRegionName,
  type FailoverReport,
  findRegion,
  isHiddenDatabase,
  isInShard,
  isShardDraining,
  moveOf,
  REGION_ROLES,
  type RegionRole,
  rangeIdOf,
  rangesOf,
  servingRegions,
  shardNumbers,
  shardState,
  shownRole,
  spellingAmong,
  userContainers,
} from '../../account/index.ts';
import { isJsonObject, type Json, type JsonObject, type Settings } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import type { Deployment, RegionStatus } from './deployment.ts';
import { awaitPropagation } from './propagation.ts';
import { checkFields } from './unknown-fields.ts';

export interface RegionRouteOptions {
  readonly runtime: Runtime;
  readonly deployment: Deployment;
  readonly settings?: Settings | undefined;
}

/** The fields of each action's body besides `region` and `shard`. */
const FIELDS: Readonly<Record<string, readonly string[]>> = {
  add: ['role'],
  role: ['role'],
  remove: ['force'],
};

/** All regions of the account: the serving ones first, by failover priority. */
export async function regionRows(deployment: Deployment): Promise<JsonObject[]> {
  const { state } = deployment.directory;
  const serving = servingRegions(state).map(({ name }) => name);
  const hasRivals = state.multipleWriteRegions && serving.length > 1;
  const decider = hasRivals ? deciderOf(state, { region: '', isSerial: true }).region : undefined;
  return Promise.all(
    state.regions.map(async ({ name, phase }): Promise<JsonObject> => {
      const priority = serving.indexOf(name);
      return {
        region: name,
        status: phase ?? 'online',
        role: shownRole(state, name),
        ...(priority < 0 ? {} : { failoverPriority: priority }),
        isRunning: (await deployment.status(name)) !== undefined,
        ...(name === decider && { isDecider: true }),
        ...(state.absent?.[name] === 'deposed' && { isDeposed: true }),
      };
    }),
  );
}

export async function statuses(deployment: Deployment): Promise<RegionStatus[]> {
  const found = await Promise.all(deployment.regions.map((region) => deployment.status(region)));
  return found
    .filter((status) => status !== undefined)
    .map((status) => ({
      ...status,
      partitions: status.partitions.filter(
        ({ container }) => !isHiddenDatabase(deployment.directory.state.containers[container]?.databaseRid),
      ),
    }));
}

/** Applies `action` to the region that the body names, and returns the body of the response. */
export async function changeRegion(
  options: RegionRouteOptions,
  action: string,
  body: Json | undefined,
): Promise<JsonObject> {
  checkFields(body, `POST /regions/${action}`, ['region', 'shard', ...(FIELDS[action] ?? [])]);
  const deployment = scopeOf(options.deployment, action, body);
  const asked = isJsonObject(body) ? body.role : undefined;
  const { revision } = deployment.directory.state;
  const region = regionOf(deployment, body);
  const reported = () => {
    const { failovers } = deployment.directory.state;
    const report = failovers?.findLast((one) => one.id > revision && one.region === region);
    return report && outcomeOf(report);
  };
  switch (action) {
    case 'add':
      await deployment.changes.add(region, asked === undefined ? undefined : roleNamed(asked));
      break;
    case 'role':
      await deployment.changes.changeRole(region, roleNamed(asked));
      await awaitPropagation(options);
      break;
    case 'remove': {
      const isForced = isJsonObject(body) && body.force === true;
      const { isDrained } = await deployment.changes.remove(region, { isForced });
      return { region, status: 'removed', isDrained, ...reported() };
    }
    case 'offline':
      await deployment.changes.takeOffline(region);
      break;
    case 'online':
      await deployment.changes.bringOnline(region);
      break;
    case 'failover':
      await deployment.changes.failOver(region);
      break;
  }
  const record = findRegion(deployment.directory.state, region);
  const status = record === undefined ? 'removed' : (record.phase ?? 'online');
  const role = action === 'role' && { role: shownRole(deployment.directory.state, region) };
  return { region, status, ...role, ...reported() };
}

/** Also takes `readWrite`, which is how `GET /regions` spells it. @throws DatabaseError `BadRequest` */
function roleNamed(name: Json | undefined): RegionRole {
  const role = REGION_ROLES.find((one) => one === (name === 'readWrite' ? 'read-write' : name));
  if (role !== undefined) return role;
  throw new DatabaseError('BadRequest', 'role must be read, write or read-write.');
}

/** The latest forced failovers, oldest first. */
export async function failoverRows(deployment: Deployment): Promise<JsonObject[]> {
  await Promise.all(
    [deployment, ...(deployment.shards ?? [])].map(({ changes }) => changes.completeReports()),
  );
  return (deployment.directory.state.failovers ?? []).map((report) => {
    const { atMs, region, successor, shard = null } = report;
    return { at: new Date(atMs).toISOString(), region, shard, successor, ...outcomeOf(report) };
  });
}

/** Each shard with its containers, and its regions by priority. */
export function shardRows({ directory: { state }, growth }: Deployment): JsonObject[] {
  const { databases } = state;
  const nameOf = ({ databaseRid, definition }: ContainerRecord) =>
    `${databases[databaseRid]?.id}/${definition.id}`;
  return shardNumbers(state).map((shard) => {
    const seen = shardState(state, shard);
    const ranges: Record<string, string[]> = {};
    for (const container of userContainers(seen)) {
      const own = rangesOf(container).filter(({ partitions }) => isInShard(seen, container, partitions[0]));
      if (own.length > 0) ranges[nameOf(container)] = own.map(({ id }) => id);
    }
    const move = moveOf(state, shard);
    const moving = move?.to === shard && state.containers[move.containerRid];
    const incoming = moving && {
      container: nameOf(moving),
      range: rangeIdOf(move.copy),
      from: move.from,
      step: move.step,
    };
    const regions = seen.regions.map(({ name, phase = 'online' }) => ({
      region: name,
      status: phase,
      role: shownRole(seen, name),
    }));
    return {
      shard,
      containers: Object.keys(ranges),
      ranges,
      regions,
      ...(growth && { logGroup: seen.logGroup ?? DEFAULT_LOG_GROUP }),
      ...(incoming && { incoming }),
      ...(isShardDraining(state, shard) && { isDraining: true }),
    };
  });
}

function outcomeOf({ writes, windowMs, replicated, homes }: FailoverReport): JsonObject {
  return {
    atRisk: { writes, isExact: replicated === undefined, windowMs },
    ...(homes && { homes: [...homes] }),
  };
}

/** The shard that the body names, or else the account. @throws DatabaseError `BadRequest` */
function scopeOf(account: Deployment, action: string, body: Json | undefined): Deployment {
  const number = isJsonObject(body) ? body.shard : undefined;
  if (number === undefined) return account;
  const { shards = [] } = account;
  if (shards.length === 0)
    throw new DatabaseError('BadRequest', 'A shard fails over alone only in a cluster with several shards.');
  if (action === 'add' || action === 'remove')
    throw new DatabaseError('BadRequest', 'A region is added or removed with all of its shards.');
  if (action === 'role')
    throw new DatabaseError('BadRequest', 'A region has one role for all of its shards.');
  const shard = typeof number === 'number' ? shards[number] : undefined;
  if (shard !== undefined) return shard;
  throw new DatabaseError('BadRequest', `shard must be a number from 0 to ${shards.length - 1}.`);
}

/** The body's region in the account's own spelling, if it has one. @throws DatabaseError `BadRequest` */
export function regionOf({ directory }: Deployment, body: Json | undefined): string {
  const asked = isJsonObject(body) ? body.region : undefined;
  if (typeof asked !== 'string' || asked.trim() === '') {
    throw new DatabaseError('BadRequest', 'region must name a region.');
  }
  const names = directory.state.regions.map(({ name }) => name);
  return spellingAmong(names, displayedRegionName(asked));
}
