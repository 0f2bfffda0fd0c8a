import { CLIENT_OPTIONS, environment, readFlags } from '../config/index.ts';
import { carryOut, type Order } from './order.ts';
import { printable, refuse, type Terminal } from './terminal.ts';

/** A row of `GET /shards`. */
interface ShardRow {
  readonly shard: number;
  readonly ranges: Readonly<Record<string, readonly string[]>>;
  readonly incoming?: { readonly container: string; readonly range: string; readonly from: number };
}

interface Added {
  readonly added: readonly number[];
  readonly isDone: boolean;
}

/** Runs `orrery shards …` and gives the exit code. */
export async function shards(argv: readonly string[], terminal: Terminal): Promise<number> {
  const { values, positionals, problems } = readFlags(CLIENT_OPTIONS, argv, environment());
  const order = readOrder(positionals);
  if (typeof order !== 'string' && problems.length === 0) return carryOut(order, values, terminal);
  refuse(terminal, values.json, [...problems, ...(typeof order === 'string' ? [order] : [])]);
  return 2;
}

/** The order, or what is wrong with the words. */
function readOrder([action, ...words]: readonly string[]): Order | string {
  if (action === 'list') {
    if (words.length > 0) return `unexpected argument '${words[0]}'`;
    return { method: 'GET', path: '/shards', tell: (rows) => (rows as ShardRow[]).map(describeShard) };
  }
  if (action !== 'add') return 'shards needs list or add';
  if (!/^[1-9]\d*$/.test(words.join(' '))) return 'shards add needs the number of shards to add';
  const body = { count: Number(words[0]) };
  return { method: 'POST', path: '/shards/add', body, tell: (answer) => describeAdded(answer as Added) };
}

function describeShard({ shard, ranges, incoming }: ShardRow): string {
  const held = Object.entries(ranges).map(([container, ids]) => `${container} ${ids}`);
  const arriving =
    incoming && `receiving ${incoming.container} ${incoming.range} from shard ${incoming.from}`;
  return printable(
    [`shard ${shard}`, ...(held.length > 0 ? held : ['no ranges']), arriving ?? []].flat().join('  '),
  );
}

function describeAdded({ added, isDone }: Added): string[] {
  const names = added.length === 1 ? `shard ${added[0]}` : `shards ${added[0]} to ${added.at(-1)}`;
  return [`added ${names}${isDone ? '' : '; not every region has a leader for each yet'}`];
}
