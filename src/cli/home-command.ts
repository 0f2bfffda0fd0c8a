import { CLIENT_OPTIONS, environment, HOME_OPTIONS, readFlags } from '../config/index.ts';
import type { NamedHome } from '../deployment/index.ts';
import { homeTarget } from './management-client.ts';
import { carryOut, type Order } from './order.ts';
import { printable, refuse, type Terminal } from './terminal.ts';

/** Runs `orrery home …` and returns the exit code. */
export async function home(argv: readonly string[], terminal: Terminal): Promise<number> {
  const { values, positionals, problems } = readFlags(
    { ...HOME_OPTIONS, ...CLIENT_OPTIONS },
    argv,
    environment(),
  );
  const [path, region, extra] = positionals;
  const found = [...problems];
  if (extra !== undefined) found.push(`unexpected argument '${extra}'; names with spaces need quotes`);
  if (path === undefined && values.none) found.push('--none needs DATABASE or DATABASE/CONTAINER');
  if (path !== undefined && values.none === (region !== undefined))
    found.push(`home ${path} needs either a region or --none`);
  if (found.length === 0) return carryOut(path === undefined ? LIST : change(path, region), values, terminal);
  refuse(terminal, values.json, found);
  return 2;
}

export function pathOfHome({ database, container }: NamedHome): string {
  return printable(container === undefined ? database : `${database}/${container}`);
}

const LIST: Order = {
  method: 'GET',
  path: '/homes',
  tell(answer) {
    const homes = answer as readonly NamedHome[];
    if (homes.length === 0) return ['no database or container has a home'];
    const width = Math.max(...homes.map((one) => pathOfHome(one).length));
    return homes.map((one) => `${pathOfHome(one).padEnd(width)}  ${one.region}`);
  },
};

function change(path: string, wanted: string | undefined): Order {
  const tell = (answer: unknown) => {
    const { region, inherits } = answer as { region: string | null; inherits?: string };
    if (region !== null) return [`the home of ${path} is ${region}`];
    return [inherits ? `${path} has the home of its database, ${inherits}` : `${path} has no home`];
  };
  return { method: 'POST', path: '/homes', body: { ...homeTarget(path), region: wanted ?? null }, tell };
}
