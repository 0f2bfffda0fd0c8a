/** The commands that show and end a region's operations. */

import { type CollectionUsage, collectionOf, kindOf } from '../activity.ts';
import {
  bsonSize,
  compareValues,
  DateTime,
  type Doc,
  decodeDocument,
  doc,
  double,
  isDoc,
  isTruthy,
  MongoError,
  toNumber,
  unsupported,
} from '../bson/index.ts';
import { nameOf } from '../catalog/namespace.ts';
import type { Fields } from '../fields.ts';
import { compileFilter } from '../match/index.ts';
import type { Commands, Operation, Services } from '../operation.ts';
import { rightsOf } from '../users/rights.ts';
import { commandShape } from './command-shape.ts';
import { VERSION } from './diagnostics.ts';

/** A larger command is listed by its shape. */
const COMMAND_BYTES_MAX = 16 << 10;
const WIRE_FIELDS = /^(\$(?!and|or|nor|expr)|currentOp$|lsid$|comment$|maxTimeMS$|api[A-Z])/;

const long = (value: number): bigint => BigInt(Math.floor(value));
const longs = (counts: Readonly<Record<string, number>>): Doc =>
  new Map(Object.entries(counts).map(([name, count]) => [name, long(count)]));

export function requireAdmin({ name, database }: Operation): void {
  if (database !== 'admin')
    throw new MongoError('Unauthorized', `${name} may only be run against the admin database.`);
}

/** A command as other clients see it: without the documents of an insert, or a password. */
export function listedCommand(body: Doc): Doc {
  const command = new Map([...body].filter(([field]) => field !== 'documents' && field !== 'pwd'));
  if (bsonSize(command) <= COMMAND_BYTES_MAX) return command;
  return doc({ $truncated: commandShape(body) });
}

function effectiveUsersOf(operation: Operation): Doc[] | undefined {
  const own = rightsOf(operation)?.user;
  return own && [doc({ user: own.user, db: own.db })];
}

function describe(opid: number, operation: Operation): Doc {
  const { client, database, services, continued } = operation;
  const kind = kindOf(operation);
  const runningMs = services.runtime.monotonicMs() - operation.arrivedMs;
  return doc({
    type: 'op',
    host: client.host,
    desc: `conn${client.id}`,
    connectionId: client.id,
    client: client.peer,
    appName: client.appName,
    active: true,
    currentOpTime: new Date(services.runtime.nowMs()).toISOString(),
    opid,
    effectiveUsers: effectiveUsersOf(operation),
    lsid: operation.body.get('lsid'),
    killPending: operation.interruption.isRequested || undefined,
    secs_running: long(runningMs / 1000),
    microsecs_running: long(runningMs * 1000),
    op: kind === 'delete' ? 'remove' : kind,
    ns: `${database}.${collectionOf(operation) ?? '$cmd'}`,
    command: listedCommand(operation.body),
    cursor: continued && { originatingCommand: listedCommand(continued.body) },
    waitingForLock: false,
  });
}

/** The commands under way on this node. */
export function ownOperations({ activity }: Services): Doc[] {
  return [...activity.running].map(([opid, { operation }]) => describe(opid, operation));
}

/** The commands under way in this region, and its index builds, which outlive their commands. */
async function allOperations(services: Services): Promise<Doc[]> {
  const { catalog, engine, nodes } = services;
  const builds = catalog.list().map(async ({ path, name }) => {
    const done = (await engine.resources.usage(path)).indexPercent;
    if (done === 100) return [];
    return doc({
      op: 'command',
      active: true,
      ns: nameOf(path),
      command: { createIndexes: name, $db: path.database },
      msg: `Index Build: ${done} %`,
      progress: { done, total: 100 },
    });
  });
  const own = ownOperations(services);
  const [built, others] = await Promise.all([
    Promise.all(builds),
    nodes.ask<Buffer[]>({ kind: 'operations' }),
  ]);
  return [...built.flat(), ...own, ...others.flat().map((bytes) => decodeDocument(bytes))];
}

/** A client with a key always sees the operations of all users. */
export async function currentOperations(operation: Operation, isOfAllUsers: boolean): Promise<Doc[]> {
  const all = await allOperations(operation.services);
  if (isOfAllUsers || operation.client.userId === undefined) return all;
  const own = effectiveUsersOf(operation) ?? [];
  return all.filter((one) => compareValues(one.get('effectiveUsers'), own) === 0);
}

async function currentOp(operation: Operation): Promise<Doc> {
  const filter = new Map([...operation.body].filter(([field]) => !WIRE_FIELDS.test(field)));
  const matcher = compileFilter(filter, operation.contextFor(undefined));
  const listed = await currentOperations(operation, !isTruthy(operation.value('$ownOps')));
  return doc({ inprog: await operation.evaluator.filter(matcher.test, listed) });
}

function interrupt({ interruption, continued }: Operation): void {
  interruption.request();
  continued?.interruption.request();
}

/** Lists the command in `GET /running`, until the caller calls the result. */
export function listAsRunning(operation: Operation): (() => void) | undefined {
  return operation.services.slowLog?.running.begin({
    startedMs: operation.arrivedMs,
    describe: () => ({
      api: 'mongo',
      database: operation.database,
      container: collectionOf(operation) ?? '',
      operation: operation.name,
      shape: commandShape((operation.continued ?? operation).body),
    }),
    cancel: () => interrupt(operation),
  });
}

function killOp(operation: Operation): Doc {
  requireAdmin(operation);
  if (Math.abs(toNumber(operation.value('op'))) > 2 ** 31)
    throw new MongoError(26823, 'op must fit in 32 bits');
  const opid = operation.count('op');
  if (opid === undefined) throw new MongoError('NoSuchKey', 'Missing expected field "op"');
  const target = operation.services.activity.running.get(opid)?.operation;
  if (target !== undefined) interrupt(target);
  return doc({ info: 'attempting to kill op' });
}

type Numbers = Readonly<Record<string, number>>;
type Counts = Readonly<Record<'counters' | 'network' | 'connections' | 'clients' | 'cursors', Numbers>>;

/** This node's share of `serverStatus`. */
export function countsOf({
  activity: { counters, network, running },
  connections,
  cursors,
}: Services): Counts {
  const onData = [...running.values()].filter(({ operation }) => collectionOf(operation) !== undefined);
  const writers = onData.filter(({ isWrite }) => isWrite).length;
  return {
    counters: { ...counters },
    network: { ...network },
    connections: { ...connections, active: running.size },
    clients: { total: onData.length, readers: onData.length - writers, writers },
    cursors: { total: cursors.size },
  };
}

export async function serverStatus({ services, client, startedMs, body }: Operation): Promise<Doc> {
  const all = [countsOf(services), ...(await services.nodes.ask<Counts>({ kind: 'counts' }))];
  const sumOf = (part: keyof Counts): Numbers => {
    const sums: Record<string, number> = {};
    for (const [name, count] of all.flatMap((one) => Object.entries(one[part])))
      sums[name] = (sums[name] ?? 0) + count;
    return sums;
  };
  const upMs = Math.max(0, startedMs - services.startedMs);
  const status = doc({
    host: client.host,
    version: VERSION,
    process: 'orrery',
    uptime: double(Math.floor(upMs / 1000)),
    uptimeMillis: long(upMs),
    uptimeEstimate: long(upMs / 1000),
    localTime: new DateTime(Math.floor(startedMs)),
    connections: sumOf('connections'),
    opcounters: longs(sumOf('counters')),
    network: longs(sumOf('network')),
    mem: { bits: 64, resident: Math.round(process.memoryUsage.rss() / 2 ** 20), supported: true },
    globalLock: {
      totalTime: long(upMs * 1000),
      // No operation waits for a lock.
      currentQueue: { total: 0, readers: 0, writers: 0 },
      activeClients: sumOf('clients'),
    },
    storageEngine: { name: 'orrery' },
    metrics: { cursor: { open: longs(sumOf('cursors')) } },
  });
  return new Map(
    [...status].filter(([name, section]) => !isDoc(section) || isTruthy(body.get(name) ?? true)),
  );
}

/** `usages` has one entry for each node. */
function totalOf(usages: readonly CollectionUsage[], kinds: readonly (keyof CollectionUsage)[]) {
  const parts = usages.flatMap((usage) => kinds.flatMap((kind) => usage[kind] ?? []));
  return {
    time: parts.reduce((total, { time }) => total + time, 0),
    count: parts.reduce((total, { count }) => total + count, 0),
  };
}

function topOf(usages: readonly CollectionUsage[]): Doc {
  const sum = (...kinds: (keyof CollectionUsage)[]) => longs(totalOf(usages, kinds));
  return doc({
    total: sum('readLock', 'writeLock'),
    readLock: sum('readLock'),
    writeLock: sum('writeLock'),
    queries: sum('query'),
    getmore: sum('getmore'),
    insert: sum('insert'),
    update: sum('update'),
    remove: sum('delete'),
    commands: sum('command'),
  });
}

/**
 * The `latencyStats` of `$collStats`, in microseconds. Statements of transactions count as reads and writes.
 */
export function latencyStats(usages: readonly CollectionUsage[], options: Fields): Doc {
  if (options.allow(['histograms']).flag('histograms')) throw unsupported('latencyStats.histograms');
  const sum = (...kinds: (keyof CollectionUsage)[]) => {
    const { time, count } = totalOf(usages, kinds);
    return longs({ latency: time, ops: count });
  };
  return doc({
    reads: sum('query', 'getmore'),
    writes: sum('insert', 'update', 'delete'),
    commands: sum('command'),
    transactions: sum(),
  });
}

/** The `queryExecStats` of `$collStats`. A command counts as one scan, however many statements it has. */
export function queryExecStats(usages: readonly CollectionUsage[]): Doc {
  const [all, tailable] = [totalOf(usages, ['scan', 'tailableScan']), totalOf(usages, ['tailableScan'])];
  return doc({ collectionScans: longs({ total: all.count, nonTailable: all.count - tailable.count }) });
}

/** Returns a function that gives a collection's usage on each node of the region. */
export async function usagesOf({ activity, nodes }: Services): Promise<(rid: string) => CollectionUsage[]> {
  const all = [activity.usages, ...(await nodes.ask<typeof activity.usages>({ kind: 'usages' }))];
  return (rid) => all.flatMap((usages) => usages.get(rid) ?? []);
}

async function top(operation: Operation): Promise<Doc> {
  requireAdmin(operation);
  const { services } = operation;
  const usages = await usagesOf(services);
  const totals = doc({ note: 'all times in microseconds' });
  for (const { path, record } of services.catalog.listAll())
    totals.set(nameOf(path), topOf(usages(record.rid)));
  return doc({ totals });
}

export const OPERATION_COMMANDS: Commands = {
  currentOp: { access: 'read', fields: 'any', run: currentOp },
  killOp: { access: 'write', fields: ['op'], run: killOp },
  serverStatus: { access: 'read', fields: 'any', run: serverStatus },
  top: { access: 'read', run: top },
};
