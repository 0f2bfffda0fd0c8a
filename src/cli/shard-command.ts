import { environment, readFlags, SHARDS_OPTIONS } from '../config/index.ts';
import { carryOut, type Order } from './order.ts';
import { printable, refuse, type Terminal } from './terminal.ts';

/** A row of `GET /shards`. */
interface ShardRow {
  readonly shard: number;
  readonly logGroup?: string;
  readonly isDraining?: boolean;
  readonly ranges: Readonly<Record<string, readonly string[]>>;
  readonly incoming?: { readonly container: string; readonly range: string; readonly from: number };
}

interface Added {
  readonly added: readonly number[];
  readonly logGroups: readonly string[];
  readonly isDone: boolean;
}

interface Removed {
  readonly removed: readonly number[];
  readonly isDone: boolean;
}

/** Runs `orrery shards …` and returns the exit code. */
export async function shards(argv: readonly string[], terminal: Terminal): Promise<number> {
  const { values, positionals, problems } = readFlags(SHARDS_OPTIONS, argv, environment());
  const order = readOrder(positionals, values.logGroup);
  if (typeof order !== 'string' && problems.length === 0) return carryOut(order, values, terminal);
  refuse(terminal, values.json, [...problems, ...(typeof order === 'string' ? [order] : [])]);
  return 2;
}

/** The request for the command's arguments, or a message that says what is wrong with them. */
function readOrder([action, ...words]: readonly string[], logGroup: string | undefined): Order | string {
  if (action !== 'list' && action !== 'add' && action !== 'remove') return 'shards needs list, add or remove';
  if (action !== 'add' && logGroup !== undefined) return '--log-group belongs to shards add';
  if (action === 'list') {
    if (words.length > 0) return `unexpected argument '${words[0]}'`;
    return { method: 'GET', path: '/shards', tell: (rows) => (rows as ShardRow[]).map(describeShard) };
  }
  if (action === 'remove') {
    if (!/^\d+$/.test(words.join(' '))) return 'shards remove needs the number of shards to remove';
    const tell = (answer: unknown) => [describeRemoved(answer as Removed)];
    return { method: 'POST', path: '/shards/remove', body: { count: Number(words[0]) }, tell };
  }
  if (!/^[1-9]\d*$/.test(words.join(' '))) return 'shards add needs the number of shards to add';
  const body = { count: Number(words[0]), logGroup };
  return { method: 'POST', path: '/shards/add', body, tell: (answer) => describeAdded(answer as Added) };
}

function describeShard({ shard, logGroup, ranges, incoming, isDraining }: ShardRow): string {
  const held = Object.entries(ranges).map(([container, ids]) => `${container} ${ids}`);
  const arriving =
    incoming && `receiving ${incoming.container} ${incoming.range} from shard ${incoming.from}`;
  return printable(
    [
      `shard ${shard}`,
      isDraining ? 'draining' : [],
      logGroup === undefined ? [] : `log group ${logGroup}`,
      ...(held.length > 0 ? held : ['no ranges']),
      arriving ?? [],
    ]
      .flat()
      .join('  '),
  );
}

function namesOf(numbers: readonly number[]): string {
  return numbers.length === 1 ? `shard ${numbers[0]}` : `shards ${numbers[0]} to ${numbers.at(-1)}`;
}

function describeRemoved({ removed, isDone }: Removed): string {
  if (removed.length === 0) return 'no shard is being removed';
  if (isDone) return `removed ${namesOf(removed)}`;
  return `the removal of ${namesOf(removed)} goes on; see orrery shards list`;
}

function describeAdded({ added, logGroups, isDone }: Added): string[] {
  const names = namesOf(added);
  const groups = [...new Set(logGroups)];
  const place = `in the log group${groups.length > 1 ? 's' : ''} ${groups.join(', ')}`;
  return [`added ${names} ${place}${isDone ? '' : '; not every region has a leader for each yet'}`];
}

/** A row of `GET /log-groups`. */
export interface LogGroupRow {
  readonly name: string;
  readonly shards: readonly number[];
  readonly regions: readonly {
    readonly region: string;
    readonly leaderless: readonly number[];
    readonly missedBy: readonly string[];
  }[];
}

export function describeLogGroups(rows: readonly LogGroupRow[]): string[] {
  const width = Math.max(...rows.map(({ name }) => name.length));
  return rows.map(({ name, shards, regions }) => {
    const problems = regions.flatMap(({ region, leaderless, missedBy }) => [
      ...(leaderless.length > 0 ? [`${region}: NO LEADER for ${leaderless.length} of them`] : []),
      ...(missedBy.length > 0 ? [`${region}: not reached by ${missedBy.join(', ')}`] : []),
    ]);
    return [name.padEnd(width), `shards ${shards.length}`, ...problems].join('  ');
  });
}
