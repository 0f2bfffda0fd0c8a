/** The management listener: health, replication status, and (when allowed) the fault interface. */

import {
  applyCommand,
  hubOf,
  isHiddenDatabase,
  rangesOf,
  servingRegions,
  spellingAmong,
  userContainers,
} from '../../account/index.ts';
import { finishInTurns, isJsonObject, type Json, type JsonObject } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { Monitor } from '../../monitor/index.ts';
import {
  CooperativeScheduler,
  type HttpHandler,
  type HttpRequest,
  type HttpResponse,
  sleep,
  waitUntil,
} from '../../runtime/index.ts';
import type { RestoreOrders } from '../protocol/index.ts';
import { accountBody, accountCommands } from './account-body.ts';
import { type BackupEndpoint, backupRoute } from './backup-route.ts';
import {
  CONSOLE_FILE_PATH,
  type ConsoleBackend,
  consoleFile,
  regionalRequest,
  topologyBody,
} from './console-routes.ts';
import type { Deployment, RegionStatus } from './deployment.ts';
import { parseFault, parseRegion } from './fault-body.ts';
import { changeHome, homeRows } from './home-routes.ts';
import { metricsText, readMetrics } from './metrics-text.ts';
import { MONITOR_ROUTES, type MonitorCall } from './monitor-routes.ts';
import { demandOtherCopy } from './only-copy.ts';
import { awaitPropagation } from './propagation.ts';
import { differences } from './quiescence.ts';
import { containerNamed, mergeRanges, moveRange, splitRange } from './range-routes.ts';
import { readRegions } from './readings.ts';
import {
  changeRegion,
  failoverRows,
  type RegionRouteOptions,
  regionRows,
  shardRows,
  statuses,
} from './region-routes.ts';
import { replicationRow } from './replication-row.ts';
import { resetReport, showReport, switchReport } from './report-routes.ts';
import { backupsBody, orderRestore } from './restore-routes.ts';
import { addShards, removeShards } from './shard-routes.ts';
import { checkFields } from './unknown-fields.ts';

export interface ManagementOptions extends RegionRouteOptions {
  readonly allowFaults: boolean;
  /** In a cluster: the `nodes` of `GET /topology`. */
  readonly nodes?: (() => JsonObject[]) | undefined;
  readonly webConsole?: ConsoleBackend;
  readonly monitor?: Monitor;
  readonly backup?: BackupEndpoint;
  readonly restores?: RestoreOrders;
  /** The port of the SQL API's global endpoint on the same host. */
  readonly globalPort?: number;
  /** The body of `GET /apis`: `endpoint`, `apis` and `regions` of the ready line, as they are now. */
  readonly endpoints?: () => JsonObject;
}

interface Route {
  readonly method: string;
  readonly pattern: RegExp;
  readonly isFault: boolean;
  readonly run: (options: ManagementOptions, request: HttpRequest, argument: string) => Promise<HttpResponse>;
}

const QUIESCE_MS_DEFAULT = 30_000;
const QUIESCE_MS_MAX = 3_600_000;
const QUIESCE_POLL_MS = 25;

export const ROUTES: readonly Route[] = [
  { method: 'GET', pattern: CONSOLE_FILE_PATH, isFault: false, run: showConsole },
  ...['GET', 'POST', 'PUT', 'PATCH', 'DELETE'].map((method) => ({
    method,
    pattern: /^\/sql\/([^/]+)\//,
    isFault: false,
    run: forwardSql,
  })),
  { method: 'GET', pattern: /^\/topology$/, isFault: false, run: showTopology },
  { method: 'GET', pattern: /^\/healthz$/, isFault: false, run: async () => json(200, { status: 'ok' }) },
  { method: 'GET', pattern: /^\/readyz$/, isFault: false, run: ready },
  { method: 'GET', pattern: /^\/apis$/, isFault: false, run: showApis },
  { method: 'GET', pattern: /^\/account$/, isFault: false, run: showAccount },
  { method: 'GET', pattern: /^\/overview$/, isFault: false, run: overview },
  { method: 'PATCH', pattern: /^\/account$/, isFault: false, run: changeAccount },
  { method: 'POST', pattern: /^\/split$/, isFault: false, run: split },
  { method: 'POST', pattern: /^\/merge$/, isFault: false, run: merge },
  { method: 'POST', pattern: /^\/move$/, isFault: false, run: move },
  { method: 'GET', pattern: /^\/regions$/, isFault: false, run: listRegions },
  { method: 'GET', pattern: /^\/failovers$/, isFault: false, run: listFailovers },
  { method: 'GET', pattern: /^\/homes$/, isFault: false, run: async (all) => json(200, homeRows(all)) },
  { method: 'POST', pattern: /^\/homes$/, isFault: false, run: setHome },
  { method: 'GET', pattern: /^\/shards$/, isFault: false, run: listShards },
  { method: 'POST', pattern: /^\/shards\/add$/, isFault: false, run: grow },
  { method: 'POST', pattern: /^\/shards\/remove$/, isFault: false, run: shrink },
  { method: 'GET', pattern: /^\/log-groups$/, isFault: false, run: listLogGroups },
  {
    method: 'POST',
    pattern: /^\/regions\/(add|remove|role|offline|online|failover)$/,
    isFault: false,
    run: actOnRegion,
  },
  { method: 'GET', pattern: /^\/storage$/, isFault: false, run: storage },
  { method: 'GET', pattern: /^\/seeding$/, isFault: false, run: seeding },
  { method: 'POST', pattern: /^\/backup$/, isFault: false, run: backup },
  { method: 'GET', pattern: /^\/backups$/, isFault: false, run: async (all) => json(200, backupsBody(all)) },
  { method: 'POST', pattern: /^\/restores$/, isFault: false, run: restore },
  { method: 'GET', pattern: /^\/metrics$/, isFault: false, run: metrics },
  ...MONITOR_ROUTES.map((route) => monitored(...route)),
  monitored('GET', /^\/report$/, showReport),
  monitored('DELETE', /^\/report$/, resetReport),
  monitored('POST', /^\/report\/pause$/, switchReport('pause')),
  monitored('POST', /^\/report\/resume$/, switchReport('resume')),
  { method: 'GET', pattern: /^\/replication$/, isFault: false, run: replication },
  { method: 'GET', pattern: /^\/faults$/, isFault: true, run: listFaults },
  { method: 'POST', pattern: /^\/faults$/, isFault: true, run: addFault },
  { method: 'DELETE', pattern: /^\/faults$/, isFault: true, run: clearFaults },
  { method: 'DELETE', pattern: /^\/faults\/([^/]+)$/, isFault: true, run: removeFault },
  { method: 'POST', pattern: /^\/faults\/(kill|start|wipe|collect)$/, isFault: true, run: regionAction },
  { method: 'GET', pattern: /^\/faults\/hub$/, isFault: true, run: showHub },
  { method: 'POST', pattern: /^\/faults\/quiesce$/, isFault: true, run: quiesce },
];

/** Answers requests of the management listener; never rejects. The server adds sign-in around it. */
export function createManagementApi(options: ManagementOptions): HttpHandler {
  return async (request) => {
    try {
      return await route(options, request);
    } catch (error) {
      if (error instanceof DatabaseError) {
        return json(error.kind.status, { code: error.kind.name, message: error.message });
      }
      return json(500, { code: 'InternalServerError', message: String(error) });
    }
  };
}

async function route(options: ManagementOptions, request: HttpRequest): Promise<HttpResponse> {
  const path = request.target.split('?')[0] ?? '';
  const matching = ROUTES.filter((candidate) => candidate.pattern.test(path));
  const found = matching.find((candidate) => candidate.method === request.method);
  if (found === undefined) {
    if (matching.length === 0) throw new DatabaseError('NotFound', `There is nothing at ${path}.`);
    throw new DatabaseError('MethodNotAllowed', `${request.method} is not allowed on ${path}.`);
  }
  if (found.isFault && !options.allowFaults) {
    throw new DatabaseError(
      'Forbidden',
      'The fault interface is closed; start the server, or each node of a cluster, with --allow-faults.',
    );
  }
  return found.run(options, request, decoded(found.pattern.exec(path)?.[1] ?? ''));
}

function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch (cause) {
    throw new DatabaseError('BadRequest', `'${text}' is not validly escaped.`, { cause });
  }
}

function showConsole(options: ManagementOptions, request: HttpRequest, asset: string): Promise<HttpResponse> {
  return consoleFile(options.webConsole, request, asset);
}

async function forwardSql(
  { deployment, webConsole }: ManagementOptions,
  request: HttpRequest,
  name: string,
): Promise<HttpResponse> {
  const region = spellingAmong(deployment.regions, name);
  if (webConsole === undefined || !deployment.regions.includes(region))
    throw new DatabaseError('BadRequest', `The account has no region '${region}'.`);
  return webConsole.sql(region, regionalRequest(request));
}

async function showTopology(options: ManagementOptions): Promise<HttpResponse> {
  const { allowFaults, monitor, nodes } = options;
  const firingAlerts = monitor?.alerts.rules
    .filter(({ state }) => state === 'firing')
    .map(({ name }) => name);
  return json(200, {
    ...(await topologyBody(options, allowFaults)),
    firingAlerts: firingAlerts ?? [],
    nodes: nodes?.() ?? [],
  });
}

async function ready({ deployment }: ManagementOptions): Promise<HttpResponse> {
  const answering = await statuses(deployment);
  // Regions that are still joining or are offline do not count against readiness.
  const expected = servingRegions(deployment.directory.state).map(({ name }) => name);
  const lacking = (wanted: (status: RegionStatus | undefined) => boolean) =>
    expected.filter((region) => wanted(answering.find((status) => status.region === region)));
  const reasons: string[] = [];
  const down = lacking((status) => status === undefined);
  const behind = lacking((status) => status?.isServing === false);
  const withDamage = (region: string) => {
    const damage = deployment.damage(region);
    return damage === undefined ? region : `${region} (${damage})`;
  };
  if (down.length > 0) reasons.push(`not running: ${down.map(withDamage).join(', ')}`);
  if (behind.length > 0) reasons.push(`catching up: ${behind.join(', ')}`);
  const full = lacking((status) => status?.storage?.isDiskFull === true);
  if (full.length > 0) reasons.push(`disk full: ${full.join(', ')}`);
  if (reasons.length === 0) return json(200, { status: 'ready' });
  return json(503, { status: 'not ready', reason: reasons.join('; ') });
}

async function replication(options: ManagementOptions): Promise<HttpResponse> {
  const { deployment } = options;
  const [answering, { lags }] = await Promise.all([statuses(deployment), readRegions(deployment)]);
  const rows = answering.flatMap((status) =>
    status.partitions.map((partition) => replicationRow(deployment, status, partition, lags)),
  );
  return json(200, rows);
}

async function showApis({ endpoints }: ManagementOptions): Promise<HttpResponse> {
  return json(200, endpoints?.() ?? {});
}

async function backup(options: ManagementOptions, request: HttpRequest): Promise<HttpResponse> {
  return backupRoute(options.backup, request, bodyOf(request));
}

async function restore({ restores }: ManagementOptions, request: HttpRequest): Promise<HttpResponse> {
  return json(202, orderRestore(restores, bodyOf(request)));
}

async function storage({ deployment }: ManagementOptions): Promise<HttpResponse> {
  const rows = (await statuses(deployment)).map((status) => ({ region: status.region, ...status.storage }));
  return json(200, rows as unknown as Json);
}

async function seeding({ deployment }: ManagementOptions): Promise<HttpResponse> {
  return json(200, (await deployment.seeding?.rows()) ?? []);
}

async function showAccount({ deployment }: ManagementOptions): Promise<HttpResponse> {
  return json(200, accountBody(deployment.directory.state));
}

/** What the command line and the console need to list containers and to find the SQL API. */
async function overview({ deployment, globalPort }: ManagementOptions): Promise<HttpResponse> {
  const { state } = deployment.directory;
  const databases = new Map(Object.values(state.databases).map(({ rid, id }) => [rid, id]));
  for (const rid of databases.keys()) if (isHiddenDatabase(rid)) databases.delete(rid);
  const containers = userContainers(state).map((one) => ({
    database: databases.get(one.databaseRid) ?? '',
    container: one.definition.id,
    partitionKey: [...one.definition.partitionKey.paths],
    ranges: rangesOf(one).length,
    rid: one.rid,
    api:
      one.definition.model?.api ??
      (state.databases[one.databaseRid]?.model?.api === 'gremlin' ? 'gremlin' : 'sql'),
  }));
  return json(200, { globalPort: globalPort ?? null, databases: [...databases.values()], containers });
}

async function changeAccount(options: ManagementOptions, request: HttpRequest): Promise<HttpResponse> {
  const { deployment } = options;
  let { state } = deployment.directory;
  const body = bodyOf(request);
  const commands = accountCommands(body, state);
  const known = ['level', 'stalenessOperations', 'stalenessSeconds'];
  checkFields((body as JsonObject).consistency, 'consistency', known);
  // A dry run first, so that no command takes effect if a later one is refused.
  for (const command of commands) state = applyCommand(state, command).state;
  for (const command of commands) await deployment.directory.execute(command);
  await awaitPropagation(options);
  return json(200, accountBody(deployment.directory.state));
}

async function split(options: ManagementOptions, request: HttpRequest): Promise<HttpResponse> {
  return json(200, await splitRange(options, bodyOf(request)));
}

async function merge(options: ManagementOptions, request: HttpRequest): Promise<HttpResponse> {
  return json(200, await mergeRanges(options, bodyOf(request)));
}

async function move(options: ManagementOptions, request: HttpRequest): Promise<HttpResponse> {
  return json(200, await moveRange(options, bodyOf(request)));
}

async function listRegions({ deployment }: ManagementOptions): Promise<HttpResponse> {
  return json(200, await regionRows(deployment));
}

async function listFailovers({ deployment }: ManagementOptions): Promise<HttpResponse> {
  return json(200, await failoverRows(deployment));
}

async function setHome(options: ManagementOptions, request: HttpRequest): Promise<HttpResponse> {
  return json(200, await changeHome(options, bodyOf(request)));
}

async function listShards({ deployment }: ManagementOptions): Promise<HttpResponse> {
  return json(200, shardRows(deployment));
}

async function listLogGroups({ deployment }: ManagementOptions): Promise<HttpResponse> {
  return json(200, deployment.growth?.logGroups() ?? []);
}

async function grow(options: ManagementOptions, request: HttpRequest): Promise<HttpResponse> {
  return json(200, await addShards(options, bodyOf(request)));
}

async function shrink(options: ManagementOptions, request: HttpRequest): Promise<HttpResponse> {
  return json(200, await removeShards(options, bodyOf(request)));
}

async function actOnRegion(
  options: ManagementOptions,
  request: HttpRequest,
  action: string,
): Promise<HttpResponse> {
  return json(200, await changeRegion(options, action, bodyOf(request)));
}

function monitored(method: string, pattern: RegExp, answer: (call: MonitorCall) => Promise<object>): Route {
  const run: Route['run'] = async ({ monitor, deployment }, request, name) => {
    if (monitor === undefined) throw new DatabaseError('NotFound', 'This server keeps no metrics history.');
    const call = { monitor, deployment, name, query: queryOf(request), body: bodyOf(request) };
    return json(200, (await answer(call)) as Json);
  };
  return { method, pattern, isFault: false, run };
}

function queryOf({ target }: HttpRequest): URLSearchParams {
  return new URLSearchParams(target.split('?')[1]);
}

async function metrics(options: ManagementOptions): Promise<HttpResponse> {
  const text = metricsText(await readMetrics(options));
  const body = await finishInTurns(text, new CooperativeScheduler(options.runtime).begin());
  return { status: 200, headers: ['content-type', 'text/plain; version=0.0.4; charset=utf-8'], body };
}

async function listFaults({ deployment }: ManagementOptions): Promise<HttpResponse> {
  return json(200, deployment.faults.list().map(({ id, fault }) => ({ id, ...fault })) as unknown as Json);
}

async function addFault({ deployment }: ManagementOptions, request: HttpRequest): Promise<HttpResponse> {
  const fault = parseFault(bodyOf(request), deployment.regions);
  return json(200, { id: await deployment.faults.add(fault) });
}

async function clearFaults({ deployment }: ManagementOptions): Promise<HttpResponse> {
  await deployment.faults.clear();
  return json(200, {});
}

async function removeFault(options: ManagementOptions, _: HttpRequest, id: string): Promise<HttpResponse> {
  const { deployment } = options;
  const fault = deployment.faults.list().find((one) => one.id === id)?.fault;
  if (!(await deployment.faults.remove(id)))
    throw new DatabaseError('NotFound', `There is no fault with the id '${id}'.`);
  return json(200, fault?.kind === 'request' ? { hits: fault.hits } : {});
}

async function regionAction(
  { deployment, monitor }: ManagementOptions,
  request: HttpRequest,
  action: string,
): Promise<HttpResponse> {
  const body = bodyOf(request);
  const region = parseRegion(body, deployment.regions);
  if (action === 'wipe') await demandOtherCopy(deployment, region, body);
  // A region's counters are lost when it is killed, so the monitor samples them first.
  if (action === 'kill') await monitor?.refresh();
  if (action === 'kill') await deployment.kill(region);
  else if (action === 'start') await deployment.start(region);
  else if (action === 'wipe') await deployment.wipe(region);
  else await deployment.collect(region);
  return json(200, {});
}

/** The region that resolves conflicts which need one order. `container` is a rid, id or `dbs/…/colls/…`. */
async function showHub({ deployment }: ManagementOptions, request: HttpRequest): Promise<HttpResponse> {
  const asked = queryOf(request).get('container');
  if (asked === null) throw new DatabaseError('BadRequest', 'container must name a container');
  const { rid } = containerNamed(deployment.directory.state, asked);
  const { region, epoch } = hubOf(deployment.directory.state);
  return json(200, { container: rid, region, epoch });
}

async function quiesce(
  { deployment, runtime }: ManagementOptions,
  request: HttpRequest,
): Promise<HttpResponse> {
  const body = bodyOf(request);
  const asked = isJsonObject(body) ? body.timeoutMs : undefined;
  const timeoutMs = asked ?? QUIESCE_MS_DEFAULT;
  if (typeof timeoutMs !== 'number' || timeoutMs < 0 || timeoutMs > QUIESCE_MS_MAX) {
    throw new DatabaseError('BadRequest', `timeoutMs must be a number from 0 to ${QUIESCE_MS_MAX}`);
  }
  const deadlineMs = runtime.monotonicMs() + timeoutMs;
  await deployment.faults.clear();
  const { regions } = deployment;
  const running = await Promise.all(regions.map((region) => deployment.status(region)));
  const down = regions.filter((_, place) => running[place] === undefined);
  // The regions start concurrently, because one may have to wait for another.
  const starting = startAll(deployment, down);
  const started = await Promise.race([
    starting.then(() => true),
    sleep(runtime, timeoutMs).then(() => false),
  ]);
  for (;;) {
    const found = differences(deployment, await statuses(deployment));
    if (started && found.length === 0) return json(200, { equal: true });
    if (runtime.monotonicMs() >= deadlineMs)
      return json(504, { equal: false, message: 'regions still differ', differences: found });
    await sleep(runtime, QUIESCE_POLL_MS);
  }
}

/** Waits until all regions have the same writes. Gives up after 30 s, or at once when a region is down. */
export async function awaitConvergence({
  runtime,
  deployment,
}: Pick<ManagementOptions, 'runtime' | 'deployment'>): Promise<void> {
  const isOver = async () => {
    const found = await statuses(deployment);
    return found.length < deployment.regions.length || differences(deployment, found).length === 0;
  };
  await waitUntil(runtime, isOver, {
    pollMs: QUIESCE_POLL_MS,
    timeoutMs: QUIESCE_MS_DEFAULT,
    skipsLateCheck: true,
  });
}

async function startAll(deployment: Deployment, regions: readonly string[]): Promise<void> {
  await Promise.all(
    regions.map((region) =>
      deployment.start(region).catch((error: unknown) => {
        // `Conflict`: another call is starting the region, or it runs but was too busy to report its status.
        // `ServiceUnavailable`: its disk is damaged, which `quiesce` reports among the differences.
        const { code } = error instanceof DatabaseError ? error : { code: undefined };
        if (code !== 'Conflict' && code !== 'ServiceUnavailable') throw error;
      }),
    ),
  );
}

function bodyOf(request: HttpRequest): Json | undefined {
  if (request.body.length === 0) return undefined;
  try {
    return JSON.parse(request.body.toString('utf8')) as Json;
  } catch (cause) {
    throw new DatabaseError('BadRequest', 'The body is not valid JSON.', { cause });
  }
}

function json(status: number, body: Json): HttpResponse {
  return { status, headers: ['content-type', 'application/json'], body: JSON.stringify(body) };
}
