import { useLayoutEffect, useState } from 'preact/hooks';
import { manage } from '../api/http.ts';
import type { Scope } from '../api/items.ts';
import { chooseRegions, pathOf, readPage, sql } from '../api/sql.ts';
import type { Overview, Topology } from '../api/types.ts';
import { startTour } from '../connect/tour.tsx';
import { apiOf, useSource } from '../explorer/open-source.ts';
import { formatCount } from '../ui/format.ts';
import { Button, Empty, Heading, Loaded, type Option, Pager, Select } from '../ui/parts.tsx';
import { route, setParams, useLoad, useStore } from '../ui/state.ts';
import { ConflictCard } from './conflict-card.tsx';
import { DiscardedWrites } from './discarded-writes.tsx';
import type { Conflict } from './versions.ts';

interface Policy {
  mode: string;
  conflictResolutionPath: string;
  loserRetentionSeconds?: number;
}

const COUNTS_POLL_MS = 10_000;
const FEED_POLL_MS = 3000;

/** Open conflicts by container rid. */
async function countConflicts(reader: string): Promise<Map<string, number>> {
  const ranges = await manage<{ region: string; container: string; conflicts: number }[]>(
    'GET',
    'replication',
  );
  const counts = new Map<string, number>();
  for (const { region, container, conflicts } of ranges) {
    if (region === reader) counts.set(container, (counts.get(container) ?? 0) + conflicts);
  }
  return counts;
}

export function ConflictsPage({ topology, overview }: { topology: Topology; overview: Overview }) {
  const { params } = useStore(route);
  const regions = chooseRegions(topology, params.region);
  const counts = useLoad(() => countConflicts(regions.reader), [regions.reader], COUNTS_POLL_MS);
  const containers = overview.containers
    .map((one) => ({ ...one, count: counts.data?.get(one.rid) ?? 0 }))
    .sort((a, b) => Math.sign(b.count) - Math.sign(a.count));
  const chosen =
    containers.find((one) => one.database === params.database && one.container === params.container) ??
    containers.find(({ count }) => count > 0);
  const options = containers.map(
    ({ rid, database, container, count }): Option => [
      rid,
      `${count > 0 ? `(${count}) ` : ''}${database} / ${container}`,
    ],
  );
  const choose = (rid: string) => {
    const { database, container } = containers.find((one) => one.rid === rid) ?? {};
    setParams({ database, container });
  };
  const isDown = topology.regions.some(({ name, isRunning }) => name === regions.reader && !isRunning);
  return (
    <>
      <Heading title="Conflicts" text="Concurrent writes to one item: which one won, and why.">
        <Select
          label="Container"
          value={chosen?.rid ?? ''}
          options={[['', 'Any'], ...options]}
          onChange={choose}
        />
        <Select
          label="Region"
          value={regions.reader}
          options={topology.account.regions}
          onChange={(region) => setParams({ region })}
        />
      </Heading>
      {isDown && (
        <div class="card">
          <Empty
            title={`${regions.reader} is down`}
            text="Its conflicts cannot be read. Choose another region."
          />
        </div>
      )}
      {!isDown && chosen && (
        <Feed key={chosen.rid + regions.reader} scope={{ ...chosen, ...regions, api: apiOf(chosen) }} />
      )}
      {!isDown && !chosen && (
        <Loaded from={counts}>
          {() =>
            !counts.error && (
              <div class="card">
                <Empty
                  title="No open conflicts"
                  text="Losing versions appear here for containers that keep them. You choose that when you create a container."
                >
                  <Button onClick={startTour}>Make a conflict in the tour</Button>
                </Empty>
              </div>
            )
          }
        </Loaded>
      )}
      <DiscardedWrites region={regions.reader} containers={containers} chosen={chosen} topology={topology} />
    </>
  );
}

function describePolicy({ mode, loserRetentionSeconds: seconds }: Policy): string {
  if (mode === 'Custom')
    return 'This container keeps losing versions until they are resolved, except an update that loses to a delete: that leaves no entry.';
  if (seconds === undefined)
    return 'This container discards losing versions, except hidden items and after a forced failover.';
  const time = seconds < 3600 ? formatCount(seconds, 'second') : formatCount(seconds / 3600, 'hour');
  return `This container keeps losing versions for ${time}.`;
}

function Feed({ scope }: { scope: Scope }) {
  const [trail, setTrail] = useState<string[]>([]);
  const source = useSource(scope, false);
  const definition = useLoad(
    () => sql<{ conflictResolutionPolicy: Policy }>(scope.reader, 'GET', pathOf(scope)),
    [],
  );
  const policy = definition.data?.body.conflictResolutionPolicy;
  const headers = { 'x-orrery-conflict-details': 'true', 'x-orrery-hidden-items': 'true' };
  const options = { size: 10, continuation: trail.at(-1), headers };
  const page = useLoad(
    () => readPage<Conflict>(scope.reader, pathOf(scope, 'conflicts'), options),
    [trail],
    FEED_POLL_MS,
  );
  // Once the last page's conflicts are resolved, those of the earlier pages are still open.
  const isPastEnd = page.data?.rows.length === 0 && trail.length > 0;
  useLayoutEffect(() => {
    if (isPastEnd) setTrail(trail.slice(0, -1));
  }, [isPastEnd]);
  return (
    <Loaded from={page}>
      {({ rows, continuation }) => (
        <>
          {rows.length === 0 && !isPastEnd && !page.error && (
            <div class="card">
              <Empty title="No open conflicts" />
            </div>
          )}
          <Loaded from={source}>
            {(items) =>
              rows.map((conflict) => (
                <ConflictCard
                  key={conflict.id}
                  source={items}
                  conflict={conflict}
                  path={policy?.conflictResolutionPath ?? 'the resolution path'}
                />
              ))
            }
          </Loaded>
          <Pager trail={trail} next={continuation} onChange={setTrail} />
          {policy && <p class="muted">{describePolicy(policy)}</p>}
        </>
      )}
    </Loaded>
  );
}
