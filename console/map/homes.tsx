/** Shows and changes which writes one region decides. The map, the explorer and the Conflicts page share these parts. */
import { manage } from '../api/http.ts';
import type { Home, Overview, Topology } from '../api/types.ts';
import { ask } from '../ui/dialog.tsx';
import { Button, Card, type Option, Table } from '../ui/parts.tsx';

type Owner = Omit<Home, 'region' | 'merge'>;

const PURPOSE =
  'By default, one region decides the writes with a condition, and all others are local. ' +
  'A home region decides every write. With Merge, every write is local.';
const PRICE = 'A decided write takes a round trip, and fails while its deciding region is unreachable.';
/** The value of the choice to merge. Those of homes begin otherwise. */
const MERGE = 'merge';
const HOME = 'home ';

export const choiceText = ({ region }: Home): string =>
  region === undefined ? 'Merge' : `Home in ${region}`;

export const ownerName = ({ database, container }: Owner): string =>
  container === undefined ? database : `${database} / ${container}`;

/** The owner's own home, or else that of its database. */
export function homeOf({ homes }: Topology, { database, container }: Owner): Home | undefined {
  const find = (name?: string) => homes.find((one) => one.database === database && one.container === name);
  return find(container) ?? find();
}

export function homesIn({ homes }: Topology, region: string): Home[] {
  return homes.filter((home) => home.region === region);
}

/** With several `owners`, the user picks one. */
export function askForHome(
  topology: Topology,
  owners: Owner[],
  present?: Pick<Home, 'region' | 'merge'>,
): void {
  const { region = topology.account.regions[0], merge } = present ?? {};
  const online = topology.regions.filter(({ status }) => status === 'online');
  const writers = online.filter(({ role }) => role !== 'read');
  const names = (writers.length > 1 ? writers : online).map(({ name }) => name);
  const only = owners.length === 1 && owners[0];
  const choicesFor = (owner: Owner | undefined): Option[] => {
    const inherited = owner?.container && homeOf(topology, { database: owner.database });
    return [
      ['', inherited ? `As the database: ${choiceText(inherited)}` : 'Default: only writes with a condition'],
      ...names.map((name): Option => [HOME + name, `Home in ${name}: every write`]),
      [MERGE, 'Merge: no write'],
    ];
  };
  ask({
    title: only ? `Decided writes of ${ownerName(only)}` : 'Set a home',
    text: `${PURPOSE} ${PRICE} A change loses no write.`,
    action: 'Apply',
    initial: { owner: '0', choice: merge ? MERGE : HOME + region },
    fields: ({ owner }) => [
      !only && {
        name: 'owner',
        label: 'Database or container',
        options: owners.map((one, at): Option => [String(at), ownerName(one)]),
      },
      { name: 'choice', label: 'One region decides', options: choicesFor(owners[Number(owner)]) },
    ],
    run(values) {
      const { database, container } = owners[Number(values.owner)] ?? {};
      const { choice = '' } = values;
      const chosen = choice === MERGE ? { merge: true } : { region: choice.slice(HOME.length) || null };
      return manage('POST', 'homes', { database, container, ...chosen });
    },
  });
}

/** Lets the user pick any database or container, and suggests `region`. */
export function SetHome(props: { topology: Topology; overview: Overview; region?: string }) {
  const { topology, overview, region } = props;
  const owners = [...overview.containers, ...overview.databases.map((database) => ({ database }))];
  return (
    <Button disabled={owners.length === 0} onClick={() => askForHome(topology, owners, { region })}>
      {region === undefined ? 'Set a home' : 'Set a home here'}
    </Button>
  );
}

function Purpose({ topology }: { topology: Topology }) {
  const isIdle = !topology.account.multipleWriteRegions;
  if (isIdle) return <p class="muted">With one write region, these choices have no effect.</p>;
  return (
    <p class="muted">
      {PURPOSE} The decider is {topology.decider}. A conflict policy other than the default keeps every write
      local.
    </p>
  );
}

/** The choice of one database or container. */
export function HomeCard({ topology, owner }: { topology: Topology; owner: Owner }) {
  const home = homeOf(topology, owner);
  const change = () => askForHome(topology, [owner], home);
  return (
    <Card title="Decided writes" actions={<Button onClick={change}>Change who decides</Button>}>
      <p class="figure">
        {home ? choiceText(home) : 'Default'}
        {home && home.container !== owner.container && ', from the database'}
      </p>
      <Purpose topology={topology} />
    </Card>
  );
}

/** The decider, and all choices of the account. */
export function Homes({ topology, overview }: { topology: Topology; overview: Overview }) {
  const rows = topology.homes.map((home) => [
    ownerName(home),
    choiceText(home),
    <div class="row compact">
      <Button
        label={`Change the home of ${ownerName(home)}`}
        onClick={() => askForHome(topology, [home], home)}
      >
        Change
      </Button>
    </div>,
  ]);
  return (
    <Card title="Decided writes" actions={<SetHome topology={topology} overview={overview} />}>
      <Purpose topology={topology} />
      {rows.length > 0 && <Table head={['Database or container', 'Choice', 'Actions']} rows={rows} />}
    </Card>
  );
}
