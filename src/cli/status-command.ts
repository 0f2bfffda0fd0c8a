import { CLIENT_OPTIONS, environment, readFlags } from '../config/index.ts';
import { askManagement, demandManagement, ManagementError, targetOf } from './management-client.ts';
import { describeList, type Listed } from './region-command.ts';
import { describeSeeding, readSeeding } from './seeding-status.ts';
import { describeLogGroups, type LogGroupRow } from './shard-command.ts';
import { describeStorage, readStorage } from './storage-status.ts';
import { printable, refuse, type Terminal } from './terminal.ts';

/** The fields of a row of `/replication` that `status` uses. */
interface ReplicationLine {
  readonly region: string;
  readonly role?: string;
  readonly siblings?: number;
  readonly tombstones?: number;
  readonly conflicts?: number;
}

/** The fields of a region in `/topology` that `status` uses. */
interface TopologyLine {
  readonly name: string;
  readonly status: string;
  readonly isRunning: boolean;
  readonly peers: readonly {
    readonly region: string;
    readonly isConnected: boolean;
    readonly isRelayed: boolean;
    readonly lag: { readonly operations: number; readonly ms: number };
  }[];
}

/** Runs `orrery status`: exit code 0 when the server is ready, 1 when it is not or does not answer. */
export async function status(argv: readonly string[], terminal: Terminal): Promise<number> {
  const { values, positionals, problems } = readFlags(CLIENT_OPTIONS, argv, environment());
  const found = [...problems, ...positionals.map((word) => `unexpected argument '${word}'`)];
  if (found.length > 0) {
    refuse(terminal, values.json, found);
    return 2;
  }
  const target = targetOf(values);
  try {
    const ready = await askManagement(target, 'GET', '/readyz');
    const replication = await demandManagement(target, 'GET', '/replication');
    const topology = (await demandManagement(target, 'GET', '/topology')) as { regions: TopologyLine[] };
    const brokenLinks = brokenLinksOf(topology.regions);
    const regions = (await demandManagement(target, 'GET', '/regions')) as Listed[];
    const { containers } = Object(await demandManagement(target, 'GET', '/overview'));
    const storage = await readStorage(target);
    const seeding = (await readSeeding(target)).filter(({ isDone }) => !isDone);
    const logGroups = (await demandManagement(target, 'GET', '/log-groups')) as LogGroupRow[];
    const { backup } = (await demandManagement(target, 'GET', '/backups')) as { backup?: BackupLine };
    if (values.json)
      terminal.out(
        JSON.stringify({
          ready: ready.status === 200,
          reason: ready.body,
          replication,
          regions,
          containers,
          storage,
          ...(brokenLinks.length > 0 && { brokenLinks }),
          ...(backup && { backup }),
          ...(seeding.length > 0 && { seeding }),
          ...(logGroups.length > 0 && { logGroups }),
        }),
      );
    else {
      const { reason = `HTTP ${ready.status}` } = Object(ready.body);
      terminal.out(ready.status === 200 ? 'ready' : printable(`not ready: ${reason}`));
      for (const line of describeReplication(topology.regions, linesOf(replication))) terminal.out(line);
      for (const { from, to } of brokenLinks) terminal.out(`The link from ${from} to ${to} is down.`);
      terminal.out(section('Regions', describeList(regions)));
      if (seeding.length > 0) terminal.out(section('Seeding', describeSeeding(seeding)));
      if (storage.length > 0) terminal.out(section('Storage', describeStorage(storage)));
      if (backup) terminal.out(section('Backup', [describeBackup(backup)]));
      if (logGroups.length > 0) terminal.out(section('Log groups', describeLogGroups(logGroups)));
      terminal.out(section('Containers', describeContainers(containers)));
    }
    return ready.status === 200 ? 0 : 1;
  } catch (error) {
    if (!(error instanceof ManagementError)) throw error;
    refuse(terminal, values.json, [error.message]);
    return 1;
  }
}

function section(title: string, lines: readonly string[]): string {
  return [`\n${title}`, ...lines.map((line) => printable(line))].join('\n  ');
}

interface BackupLine {
  readonly coveredUntil: string | null;
  readonly ageSeconds: number;
  readonly ageLimitSeconds: number;
}

function describeBackup({ coveredUntil, ageSeconds, ageLimitSeconds }: BackupLine): string {
  const state = coveredUntil === null ? 'none yet' : `${Math.round(ageSeconds)} s old, up to ${coveredUntil}`;
  return ageSeconds > ageLimitSeconds ? `${state}; overdue, since ${ageLimitSeconds} s are allowed` : state;
}

interface ContainerLine {
  readonly database: string;
  readonly container: string;
  readonly partitionKey: readonly string[];
  readonly ranges: number;
}

function describeContainers(containers: readonly ContainerLine[]): string[] {
  if (containers.length === 0) return ['none yet; try orrery import DATABASE/CONTAINER FILE'];
  const nameOf = ({ database, container }: ContainerLine) => `${database}/${container}`;
  const width = Math.max(...containers.map((one) => nameOf(one).length));
  return containers
    .map((one) => `${nameOf(one).padEnd(width)}  ranges ${one.ranges}  partition key ${one.partitionKey}`)
    .sort();
}

/** The list itself, or the one list that an envelope holds. */
function linesOf(answer: unknown): readonly ReplicationLine[] {
  if (Array.isArray(answer)) return answer;
  return Object.values((answer ?? {}) as object).find(Array.isArray) ?? [];
}

/** A region that does not run has its own line, so its links are left out. */
function brokenLinksOf(regions: readonly TopologyLine[]): { from: string; to: string }[] {
  const running = regions.filter(({ isRunning }) => isRunning);
  return running.flatMap(({ name, peers }) =>
    peers
      .filter(({ region }) => running.some((one) => one.name === region))
      .flatMap(({ region, isConnected, isRelayed }) =>
        isConnected || isRelayed ? [] : { from: region, to: name },
      ),
  );
}

function describeReplication(regions: readonly TopologyLine[], lines: readonly ReplicationLine[]): string[] {
  const width = Math.max(0, ...regions.map(({ name }) => name.length));
  return regions.flatMap(({ name, status, isRunning, peers }) => {
    const own = lines.filter(({ region }) => region === name);
    const operations = peers.reduce((total, { lag }) => total + lag.operations, 0);
    const ms = Math.round(Math.max(0, ...peers.map(({ lag }) => lag.ms)));
    const behind = `lag ${operations} operations ${ms} ms`;
    // The monitor measures no lag of a region that is joining or leaving.
    const lag = status === 'online' ? behind : status === 'offline' ? `offline  ${behind}` : status;
    if (own.length === 0)
      return isRunning || peers.length === 0 ? [] : `${name.padEnd(width)}  not running  ${lag}`;
    const sum = (field: 'siblings' | 'tombstones' | 'conflicts'): number =>
      own.reduce((total, line) => total + (line[field] ?? 0), 0);
    return (
      `${name.padEnd(width)}  ${own[0]?.role ?? ''}  partitions ${own.length}  ${lag}` +
      `  siblings ${sum('siblings')}  tombstones ${sum('tombstones')}  conflicts ${sum('conflicts')}`
    );
  });
}
