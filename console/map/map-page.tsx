import { provider } from '../api/provider.ts';
import type { Overview, Place, Topology } from '../api/types.ts';
import { Welcome } from '../connect/welcome.tsx';
import { formatMs } from '../ui/format.ts';
import { Badge, Button, Card, Heading, Select, Table } from '../ui/parts.tsx';
import { route, setParams, useLoad, useStore } from '../ui/state.ts';
import { AccountSettings } from './account-settings.tsx';
import { askToAddRegion, LinkActions, Priority, placeLabel, RegionActions } from './actions.tsx';
import { ClusterNodes } from './cluster-nodes.tsx';
import { type Health, type Link, linksOf, regionHealth, roleOf } from './health.ts';
import { Homes, SetHome } from './homes.tsx';
import { Seeding } from './seeding.tsx';
import { LABELS_MAX, WorldMap } from './world-map.tsx';

/** Beyond this many regions, the page shows one region's links and those with faults. */
const FULL_MESH_MAX = 5;

const badge = ({ tone, text }: Health) => <Badge tone={tone}>{text}</Badge>;

export function MapPage({ topology, overview }: { topology: Topology; overview: Overview }) {
  const { select = '' } = useStore(route).params;
  const { regions } = topology;
  const names = regions.map(({ name }) => name);
  const known = useLoad(() => provider<{ value: Place[] }>('GET', '/availableLocations'), []);
  const places = known.data?.value.filter(({ name }) => !names.includes(name)) ?? [];
  const focus = names.includes(select) ? select : (names[0] ?? '');
  const showsAll = regions.length <= FULL_MESH_MAX;
  const links = linksOf(topology).filter(
    (link) =>
      showsAll || link.faults.length > 0 || link.name === select || [link.from, link.to].includes(focus),
  );
  return (
    <>
      <Welcome topology={topology} overview={overview} />
      <Heading
        title="Global distribution"
        text="Every region holds all data. Select a region or a link to change it, or to break it."
      >
        <Button kind="primary" onClick={() => askToAddRegion(topology.account, places)}>
          Add region
        </Button>
      </Heading>
      <section class="card map" aria-label="World map">
        <div class="row selection">
          <Selection
            topology={topology}
            overview={overview}
            links={links}
            places={places}
            selected={select}
          />
        </div>
        <WorldMap topology={topology} links={links} places={places} selected={select} />
      </section>
      <AccountSettings topology={topology} />
      <Card title="Regions">
        <Table
          head={['Region', 'Health', 'Role', 'Failover priority', 'Actions']}
          rows={regions.map((region) => [
            <strong>{region.name}</strong>,
            badge(regionHealth(region, topology)),
            roleOf(region),
            <Priority name={region.name} topology={topology} />,
            <RegionActions region={region} topology={topology} />,
          ])}
        />
      </Card>
      <Homes topology={topology} overview={overview} />
      <Seeding regions={regions} />
      {links.length > 0 && <Links topology={topology} links={links} focus={showsAll ? undefined : focus} />}
      <ClusterNodes nodes={topology.nodes} />
    </>
  );
}

/** `focus`: the region whose links these are, unless they are all. */
function Links({ topology, links, focus }: { topology: Topology; links: Link[]; focus?: string }) {
  const names = topology.regions.map(({ name }) => name);
  const choose = (name: string) => setParams({ select: name });
  return (
    <Card
      title="Links"
      actions={focus && <Select label="Of region" value={focus} options={names} onChange={choose} />}
    >
      <Table
        head={['Link', 'State', 'Replication lag', 'Round trip', 'Actions']}
        rows={links.map((link) => [
          link.name,
          badge(link.health),
          formatMs(link.lagMs),
          formatMs(link.roundTripMs),
          <LinkActions link={link} topology={topology} />,
        ])}
      />
    </Card>
  );
}

interface SelectionProps {
  topology: Topology;
  overview: Overview;
  links: Link[];
  places: Place[];
  selected: string;
}

/** The actions of what is selected on the map, or else the legend. */
function Selection({ topology, overview, links, places, selected }: SelectionProps) {
  const isSelected = ({ name }: { name: string }) => name === selected;
  const region = topology.regions.find(isSelected);
  const link = links.find(isSelected);
  const place = places.find(isSelected);
  const isCrowded = topology.regions.length > LABELS_MAX;
  if (region)
    return (
      <>
        <h2>{selected}</h2>
        {badge(regionHealth(region, topology))}
        <div class="row compact">
          {region.role !== 'read' && <SetHome topology={topology} overview={overview} region={selected} />}
          <RegionActions region={region} topology={topology} />
        </div>
      </>
    );
  if (link)
    return (
      <>
        <h2>{selected}</h2>
        {badge(link.health)}
        <LinkActions link={link} topology={topology} />
      </>
    );
  if (place)
    return (
      <>
        <h2>{placeLabel(place)}</h2>
        <Button
          disabled={Boolean(place.deniedBy)}
          onClick={() => askToAddRegion(topology.account, places, place)}
        >
          Add this region
        </Button>
      </>
    );
  return (
    <small class="row muted legend">
      {[
        ['marker good readWrite', 'W', 'Accepts writes'],
        ['marker good', 'R', 'Reads only'],
        ['place', '', 'Available'],
        ['place fenced', '', 'Fenced off'],
      ].map(([kind, letter, text]) => (
        <span key={kind} class="row">
          <i class={kind}>{!isCrowded && letter}</i>
          {text}
        </span>
      ))}
    </small>
  );
}
