/** What the user can do to regions and links. The map and the tables share these buttons. */
import { manage } from '../api/http.ts';
import type { Account, Place, Region, Topology } from '../api/types.ts';
import { ask } from '../ui/dialog.tsx';
import { formatCount } from '../ui/format.ts';
import { Button, type Option } from '../ui/parts.tsx';
import { perform, Warning } from '../ui/tasks.tsx';
import { type Link, ROLE_NAMES } from './health.ts';

export function placeLabel({ name, deniedBy }: Place): string {
  return deniedBy ? `${name}: fenced off by the policy ${deniedBy}` : name;
}

const ROLE_OPTIONS: Option[] = Object.entries(ROLE_NAMES);

interface Failover {
  at: string;
  region: string;
  successor: string;
  atRisk: { writes: number; isExact: boolean };
}

function riskText(region: string, forced: Pick<Failover, 'atRisk'>[]): string {
  const writes = forced.reduce((sum, { atRisk }) => sum + atRisk.writes, 0);
  return forced.every(({ atRisk }) => atRisk.isExact)
    ? formatCount(writes, 'write')
    : `${formatCount(writes, 'known write')}, and any that ${region} has not reported`;
}

/** Gives a warning if that forced a failover. An account with shards reports one for each shard. */
async function takeOffline(region: string): Promise<Warning | undefined> {
  const list = () => manage<Failover[]>('GET', 'failovers');
  const earlier = new Set((await list()).map(({ at }) => at));
  await manage('POST', 'regions/offline', { region });
  const forced = (await list()).filter((one) => one.region === region && !earlier.has(one.at));
  if (forced.length === 0) return undefined;
  const successors = [...new Set(forced.map(({ successor }) => successor))].join(' and ');
  return new Warning(`${successors} took over. At risk: ${riskText(region, forced)}.`);
}

function askToRemove({ name: region, isRunning }: Region): void {
  ask({
    title: `Remove ${region}?`,
    text: `${isRunning ? '' : `${region} is down, so it cannot hand over its last writes. `}Its copy of the data is deleted.`,
    action: 'Remove',
    isDestructive: true,
    initial: { force: '' },
    fields: ({ force }) => [
      {
        name: 'force',
        label: 'Writes that only this region has',
        options: [
          ['', 'Hand them over, or else keep the region'],
          ['true', 'Force the removal, and lose them'],
        ],
        hint: force ? 'To keep them, start or reconnect the region first.' : undefined,
      },
    ],
    async run({ force }) {
      const body = { region, force: force !== '' };
      const removal = await manage<Partial<Failover> & { isDrained: boolean }>(
        'POST',
        'regions/remove',
        body,
      );
      if (removal.isDrained) return undefined;
      const { atRisk } = removal;
      const lost = atRisk ? riskText(region, [{ atRisk }]) : `any writes that ${region} had not sent`;
      return new Warning(`${region} is removed. Lost: ${lost}.`);
    },
  });
}

/** What the user must know before a region other than the only write region gets this role. */
function writeModeHint(
  { multipleWriteRegions, regions }: Account,
  role: string,
  name?: string,
): string | undefined {
  if (multipleWriteRegions || name === regions[0] || role === '' || role === 'read') return undefined;
  return (
    'This makes the account multi-write, so concurrent writes can conflict. ' +
    'It stays so until you change the write mode.'
  );
}

export function askToAddRegion(
  account: Account,
  places: Place[],
  chosen = places.find(({ deniedBy }) => !deniedBy),
): void {
  const options = places.map((place): Option => [place.name, placeLabel(place), Boolean(place.deniedBy)]);
  ask({
    title: 'Add a region',
    text: 'The region copies all data, and serves clients once it has caught up.',
    action: 'Add',
    initial: { region: chosen?.name ?? '', role: '' },
    fields: ({ role }) => [
      { name: 'region', label: 'Region', options: options.length > 0 ? options : undefined },
      {
        name: 'role',
        label: 'Role',
        options: [['', "By the account's write mode"], ...ROLE_OPTIONS],
        hint: writeModeHint(account, role),
      },
    ],
    run: ({ region, role }) => manage('POST', 'regions/add', { region, ...(role && { role }) }),
  });
}

function askForRole(account: Account, { name, role }: Region): void {
  ask({
    title: `Change the role of ${name}`,
    text: 'Clients follow the change. A region that stops writing hands over its last writes first.',
    action: 'Apply',
    initial: { role },
    fields: (values) => [
      { name: 'role', label: 'Role', options: ROLE_OPTIONS, hint: writeModeHint(account, values.role, name) },
    ],
    run: (values) => manage('POST', 'regions/role', { region: name, role: values.role }),
  });
}

export function RegionActions({
  region,
  topology: { account, faults, homes },
}: {
  region: Region;
  topology: Topology;
}) {
  const { name, status, isRunning } = region;
  const priority = account.regions.indexOf(name);
  const hasOthers = account.regions.some((other) => other !== name);
  const isolations = faults?.filter((fault) => fault.kind === 'isolate' && fault.region === name) ?? [];
  const reconnect = () =>
    perform(`Reconnect ${name}`, () =>
      Promise.all(isolations.map(({ id }) => manage('DELETE', `faults/${id}`))),
    );
  const post = (path: string, kind?: string) => () => manage('POST', path, { region: name, kind });
  const button = (action: string, title: string, run: () => Promise<unknown>, warning?: string) => {
    const click = () =>
      warning
        ? ask({ title: `${title}?`, text: warning, action, isDestructive: true, run })
        : perform(title, run);
    return (
      <Button label={title.includes(action) ? title : `${action}: ${name}`} onClick={click}>
        {action}
      </Button>
    );
  };
  return (
    <div class="row compact">
      {faults &&
        (isRunning
          ? button(
              'Kill',
              `Kill ${name}`,
              post('faults/kill'),
              'The region crashes. Acknowledged writes survive on its disk.',
            )
          : button('Start', `Start ${name}`, post('faults/start')))}
      {isolations.length > 0 ? (
        <Button label={`Reconnect ${name}`} onClick={reconnect}>
          Reconnect
        </Button>
      ) : (
        faults &&
        isRunning &&
        hasOthers &&
        button(
          'Isolate',
          `Isolate ${name}`,
          post('faults', 'isolate'),
          'The region keeps its clients, but reaches no other region.',
        )
      )}
      {status === 'online' && hasOthers && (
        <Button label={`Change the role of ${name}`} onClick={() => askForRole(account, region)}>
          Role
        </Button>
      )}
      {status === 'offline' && button('Bring online', `Bring ${name} online`, post('regions/online'))}
      {status === 'online' &&
        hasOthers &&
        button(
          'Take offline',
          `Take ${name} offline`,
          () => takeOffline(name),
          'This forces a failover. Unreplicated writes are unavailable until the region returns.' +
            (homes.some((home) => home.region === name)
              ? ' Its homes move, and a condition may hold twice.'
              : ''),
        )}
      {hasOthers && (
        <Button label={`Remove ${name}`} onClick={() => askToRemove(region)}>
          Remove
        </Button>
      )}
      {priority > 0 &&
        !account.multipleWriteRegions &&
        button(
          'Fail over',
          `Fail over to ${name}`,
          post('regions/failover'),
          `${name} becomes the write region. Writes pause briefly, and none is lost.`,
        )}
    </div>
  );
}

/** A region's failover priority, with buttons that swap it with a neighbour's. */
export function Priority({ name, topology: { account, regions } }: { name: string; topology: Topology }) {
  const priority = account.regions.indexOf(name);
  if (priority < 0) return <>–</>;
  // A single write region leaves the first place only by a failover.
  const firstMovable = account.multipleWriteRegions ? 0 : 1;
  const roleIn = (wanted: string) => regions.find((region) => region.name === wanted)?.role;
  const swap = (verb: string, arrow: string, place: number) => {
    const other = account.regions[place] ?? '';
    const title = `${verb} the priority of ${name}`;
    const run = () =>
      manage('PATCH', 'account', { regions: account.regions.with(place, name).with(priority, other) });
    return (
      <Button
        kind="quiet"
        label={title}
        movesRows
        disabled={!other || Math.min(place, priority) < firstMovable || roleIn(other) !== roleIn(name)}
        onClick={() => perform(title, run)}
      >
        {arrow}
      </Button>
    );
  };
  return (
    <div class="row compact">
      {priority}
      {swap('Raise', '↑', priority - 1)}
      {swap('Lower', '↓', priority + 1)}
    </div>
  );
}

export function LinkActions({
  link: { name, from, to, faults, health },
  topology,
}: {
  link: Link;
  topology: Topology;
}) {
  if (topology.faults === null) return <span class="muted">Fault injection is off</span>;
  const cut = () =>
    ask({
      title: `Cut ${name}?`,
      action: 'Cut',
      isDestructive: true,
      text: 'Other regions may still relay writes between the two. Isolate a region to stop that as well.',
      initial: { region: '' },
      fields: () => [
        {
          name: 'region',
          label: 'Extent',
          options: [
            ['', 'This link only'],
            [from, `Isolate ${from}`],
            [to, `Isolate ${to}`],
          ],
        },
      ],
      run: ({ region }) =>
        manage('POST', 'faults', region ? { kind: 'isolate', region } : { kind: 'cut', from, to }),
    });
  const delay = () =>
    ask({
      title: `Delay ${name}`,
      action: 'Delay',
      initial: { ms: '500' },
      fields: () => [{ name: 'ms', label: 'Milliseconds in each direction', type: 'number' }],
      async run({ ms }) {
        for (const ends of [
          { from, to },
          { from: to, to: from },
        ])
          await manage('POST', 'faults', { kind: 'delay', ...ends, ms: Number(ms) });
      },
    });
  const heal = () => Promise.all(faults.map(({ id }) => manage('DELETE', `faults/${id}`)));
  return (
    <div class="row compact">
      <Button label={`Cut ${name}`} disabled={health.tone === 'bad'} onClick={cut}>
        Cut
      </Button>
      <Button label={`Delay ${name}`} disabled={faults.length > 0} onClick={delay}>
        Delay
      </Button>
      <Button
        label={`Heal ${name}`}
        disabled={faults.length === 0}
        onClick={() => perform(`Heal ${name}`, heal)}
      >
        Heal
      </Button>
    </div>
  );
}
