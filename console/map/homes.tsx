/** Shows and changes home regions. The map, the explorer and the Conflicts page share these parts. */
import { manage } from '../api/http.ts';
import type { Home, Overview, Topology } from '../api/types.ts';
import { ask } from '../ui/dialog.tsx';
import { Button, Card, type Option, Table } from '../ui/parts.tsx';

type Owner = Omit<Home, 'region'>;

const PURPOSE =
  'A home region decides all writes, so conditions, unique keys and transactions hold as on one server.';
const PRICE = 'Writes from other regions take a round trip, and fail while the home is unreachable.';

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
export function askForHome(topology: Topology, owners: Owner[], region = topology.account.regions[0]): void {
  const online = topology.regions.filter(({ status }) => status === 'online');
  const writers = online.filter(({ role }) => role !== 'read');
  const names = (writers.length > 1 ? writers : online).map(({ name }) => name);
  const only = owners.length === 1 && owners[0];
  const noneFor = (owner: Owner | undefined): Option => {
    const inherited = owner?.container && homeOf(topology, { database: owner.database });
    return [
      '',
      inherited ? `That of the database: ${inherited.region}` : 'None: every region writes locally',
    ];
  };
  ask({
    title: only ? `Home of ${ownerName(only)}` : 'Set a home',
    text: `${PURPOSE} ${PRICE} A change loses no write.`,
    action: 'Apply',
    initial: { owner: '0', region: region ?? '' },
    fields: ({ owner }) => [
      !only && {
        name: 'owner',
        label: 'Database or container',
        options: owners.map((one, at): Option => [String(at), ownerName(one)]),
      },
      { name: 'region', label: 'Home region', options: [...names, noneFor(owners[Number(owner)])] },
    ],
    run(values) {
      const { database, container } = owners[Number(values.owner)] ?? {};
      return manage('POST', 'homes', { database, container, region: values.region || null });
    },
  });
}

/** Lets the user pick any database or container, and suggests `region`. */
export function SetHome(props: { topology: Topology; overview: Overview; region?: string }) {
  const { topology, overview, region } = props;
  const owners = [...overview.containers, ...overview.databases.map((database) => ({ database }))];
  return (
    <Button disabled={owners.length === 0} onClick={() => askForHome(topology, owners, region)}>
      {region === undefined ? 'Set a home' : 'Set a home here'}
    </Button>
  );
}

function Purpose({ topology }: { topology: Topology }) {
  const isIdle = !topology.account.multipleWriteRegions;
  return <p class="muted">{isIdle ? 'With one write region, a home has no effect.' : PURPOSE}</p>;
}

/** The home of one database or container. */
export function HomeCard({ topology, owner }: { topology: Topology; owner: Owner }) {
  const home = homeOf(topology, owner);
  const change = () => askForHome(topology, [owner], home?.region);
  return (
    <Card
      title="Home region"
      actions={<Button onClick={change}>{home ? 'Change home' : 'Set a home'}</Button>}
    >
      <p class="figure">
        {home?.region ?? 'None'}
        {home && home.container !== owner.container && ', from the database'}
      </p>
      <Purpose topology={topology} />
    </Card>
  );
}

/** All homes of the account. */
export function Homes({ topology, overview }: { topology: Topology; overview: Overview }) {
  const rows = topology.homes.map((home) => [
    ownerName(home),
    home.region,
    <div class="row compact">
      <Button
        label={`Change the home of ${ownerName(home)}`}
        onClick={() => askForHome(topology, [home], home.region)}
      >
        Change
      </Button>
    </div>,
  ]);
  return (
    <Card title="Homes" actions={<SetHome topology={topology} overview={overview} />}>
      <Purpose topology={topology} />
      {rows.length > 0 && <Table head={['Database or container', 'Home region', 'Actions']} rows={rows} />}
    </Card>
  );
}
