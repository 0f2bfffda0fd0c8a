import { CLIENT_OPTIONS, environment, HOME_OPTIONS, readFlags } from '../config/index.ts';
import type { NamedHome, NamedMerge } from '../deployment/index.ts';
import { homeTarget } from './management-client.ts';
import { carryOut, type Order } from './order.ts';
import { printable, refuse, type Terminal } from './terminal.ts';

interface Changed {
  readonly region: string | null;
  readonly merge?: true;
  readonly inherits?: string;
  readonly inheritsMerge?: true;
}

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
  const flags = (['none', 'merge'] as const).filter((flag) => values[flag]);
  if (path === undefined)
    found.push(...flags.map((flag) => `--${flag} needs DATABASE or DATABASE/CONTAINER`));
  else if (flags.length + Number(region !== undefined) !== 1)
    found.push(`home ${path} needs either a region, --merge or --none`);
  if (values.force && region === undefined) found.push('--force needs the region to which the home moves');
  const choice = values.merge
    ? { merge: true }
    : { region: region ?? null, ...(values.force && { force: true }) };
  if (found.length === 0) return carryOut(path === undefined ? LIST : change(path, choice), values, terminal);
  refuse(terminal, values.json, found);
  return 2;
}

export function pathOfHome({ database, container }: Omit<NamedHome, 'region'>): string {
  return printable(container === undefined ? database : `${database}/${container}`);
}

const DEFAULT = 'has no home: one region decides its writes with a condition';

const LIST: Order = {
  method: 'GET',
  path: '/homes',
  tell(answer) {
    const homes = answer as readonly (NamedHome | NamedMerge)[];
    if (homes.length === 0) return ['no database or container has a home'];
    const width = Math.max(...homes.map((one) => pathOfHome(one).length));
    return homes.map((one) => `${pathOfHome(one).padEnd(width)}  ${'region' in one ? one.region : 'merges'}`);
  },
};

function change(path: string, choice: object): Order {
  const tell = (answer: unknown) => {
    const { region, inherits, merge, inheritsMerge } = answer as Changed;
    if (merge) return [`every write of ${path} is local`];
    if (inheritsMerge) return [`every write of ${path} is local, as in its database`];
    if (region !== null) return [`the home of ${path} is ${region}`];
    return [inherits ? `${path} has the home of its database, ${inherits}` : `${path} ${DEFAULT}`];
  };
  return { method: 'POST', path: '/homes', body: { ...homeTarget(path), ...choice }, tell };
}
