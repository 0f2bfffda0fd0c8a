import type { Values } from '../config/index.ts';
import { CLIENT_OPTIONS, environment, REGION_OPTIONS, readFlags } from '../config/index.ts';
import type { NamedHome } from '../deployment/index.ts';
import { pathOfHome } from './home-command.ts';
import { targetOf } from './management-client.ts';
import { carryOut, type Order } from './order.ts';
import { followSeeding } from './seeding-status.ts';
import { refuse, type Terminal } from './terminal.ts';

const ACTIONS = ['add', 'remove', 'offline', 'online'];
const ROLES = ['read', 'write', 'read-write'];

interface Changed {
  readonly region: string;
  readonly status: string;
  readonly homes?: readonly NamedHome[];
  readonly isDrained?: boolean;
  readonly atRisk?: { readonly writes: number; readonly isExact: boolean; readonly windowMs: number | null };
}

/** A row of `GET /regions`. */
export interface Listed {
  readonly region: string;
  readonly status: string;
  readonly role: string;
  readonly isRunning: boolean;
  readonly isDecider?: true;
  readonly isDeposed?: true;
}

/** Runs `orrery regions …` and returns the exit code. */
export function regions(argv: readonly string[], terminal: Terminal): Promise<number> {
  return run(argv, terminal, readRegionsOrder);
}

/** Runs `orrery failover REGION` and returns the exit code. */
export function failover(argv: readonly string[], terminal: Terminal): Promise<number> {
  return run(argv, terminal, (words, { shard, role }, problems) => {
    if (role !== undefined) problems.push('--role is for regions add');
    const region = onlyRegion('failover', words, problems);
    const tell = () => [`${region} is the write region${forShard(shard)}`];
    return {
      method: 'POST',
      path: '/regions/failover',
      body: { region, ...(shard !== undefined && { shard }) },
      tell,
    };
  });
}

async function run(
  argv: readonly string[],
  terminal: Terminal,
  read: (
    words: readonly string[],
    values: Values<typeof REGION_OPTIONS>,
    problems: string[],
  ) => Order | undefined,
): Promise<number> {
  const table = { ...REGION_OPTIONS, ...CLIENT_OPTIONS };
  const { values, positionals, problems } = readFlags(table, argv, environment());
  const found = [...problems];
  const order = read(positionals, values, found);
  if (order === undefined || found.length > 0) {
    refuse(terminal, values.json, found);
    return 2;
  }
  const outcome = carryOut(order, values, terminal);
  const showsProgress = order.path === '/regions/add' && !values.json;
  return showsProgress ? followSeeding(targetOf(values), outcome, terminal) : outcome;
}

function readRegionsOrder(
  [action, ...words]: readonly string[],
  { force, shard, role }: Values<typeof REGION_OPTIONS>,
  problems: string[],
): Order | undefined {
  if (force && action !== 'remove') problems.push('--force is for regions remove');
  if (role !== undefined && action !== 'add') problems.push('--role is for regions add');
  if (shard !== undefined && action !== 'offline' && action !== 'online')
    problems.push('--shard is for regions offline, regions online and failover');
  if (action === undefined || action === 'list') {
    if (words.length > 0) problems.push(`unexpected argument '${words[0]}'`);
    return { method: 'GET', path: '/regions', tell: (answer) => describeList(answer as readonly Listed[]) };
  }
  if (action === 'order') {
    if (words.length === 0) problems.push('regions order needs all regions, highest priority first');
    const tell = () => [`failover priorities: ${words.join(', ')}`];
    return { method: 'PATCH', path: '/account', body: { regions: words }, tell };
  }
  if (action === 'role') return readRoleOrder(words, problems);
  if (!ACTIONS.includes(action)) {
    problems.push(
      `unknown regions command '${action}'; one of ${['list', ...ACTIONS, 'order', 'role'].join(', ')}`,
    );
    return undefined;
  }
  const region = onlyRegion(`regions ${action}`, words, problems);
  const body = {
    region,
    ...(role && { role }),
    ...(force && { force }),
    ...(shard !== undefined && { shard }),
  };
  const tell = (answer: unknown) => [
    describeChange(answer as Changed) + forShard(shard),
    ...describeRisk(answer as Changed),
  ];
  return { method: 'POST', path: `/regions/${action}`, body, tell };
}

function readRoleOrder([region, role, extra]: readonly string[], problems: string[]): Order {
  if (extra !== undefined) problems.push(`unexpected argument '${extra}'; names with spaces need quotes`);
  else if (role === undefined || !ROLES.includes(role))
    problems.push(`regions role needs a region and one of ${ROLES.join(', ')}`);
  const tell = (answer: unknown) => [`${(answer as Changed).region} is a ${role} region`];
  return { method: 'POST', path: '/regions/role', body: { region: region ?? '', role: role ?? '' }, tell };
}

function onlyRegion(command: string, [region, extra]: readonly string[], problems: string[]): string {
  if (region === undefined) problems.push(`${command} needs a region`);
  if (extra !== undefined) problems.push(`unexpected argument '${extra}'; names with spaces need quotes`);
  return region ?? '';
}

function forShard(shard: number | undefined): string {
  return shard === undefined ? '' : ` (shard ${shard})`;
}

function describeRisk({ atRisk, homes = [] }: Changed): string[] {
  if (atRisk === undefined) return [];
  const { writes, isExact, windowMs } = atRisk;
  const time = windowMs === null ? 'an unknown time' : `the last ${windowMs} ms`;
  return [
    `at risk: ${writes} ${isExact ? 'writes' : 'known writes, and any other writes'} from ${time}`,
    ...homes.map((home) => `${home.region} now decides for ${pathOfHome(home)}; a condition may hold twice`),
  ];
}

function describeChange({ region, status, isDrained }: Changed): string {
  switch (status) {
    case 'removed':
      return isDrained === false
        ? `${region} is removed; its unreplicated writes are lost`
        : `${region} is removed; the other regions have all its writes`;
    case 'joining':
      return `${region} is catching up, and serves once it has caught up`;
    default:
      return `${region} is ${status}`;
  }
}

/** One aligned line for each region. */
export function describeList(rows: readonly Listed[]): string[] {
  const width = Math.max(0, ...rows.map(({ region }) => region.length));
  return rows.map(({ region, status, role, isRunning, isDecider, isDeposed }) => {
    const notes = [isDecider && 'decider', isDeposed && 'deposed', !isRunning && 'not running'];
    return [region.padEnd(width), status.padEnd(7), role, ...notes.filter(Boolean)].join('  ');
  });
}
