import type { ComponentChildren } from 'preact';
import { homeCommand } from '../../src/monitor/costs/report-tables.ts';
import { manage } from '../api/http.ts';
import type { Container, ContainerName, Topology } from '../api/types.ts';
import { askForHome, homeOf, ownerName } from '../map/homes.tsx';
import { formatCount } from '../ui/format.ts';
import { Button } from '../ui/parts.tsx';
import { useLoad } from '../ui/state.ts';

interface Range {
  region: string;
  container: string;
  discarded?: Record<string, number>;
  conditionRaces?: number;
}

const POLL_MS = 10_000;
const RACE_ADVICE =
  'A condition does not see a local write that is still on its way, and two regions can both create or ' +
  'delete one item. Where that matters, give the container a home region.';
const CAUSES: Record<string, string> = {
  fullWrite: 'lost to a concurrent create or replace',
  delete: 'lost to a concurrent delete',
  operatorFailed: 'no longer fitted the item after a concurrent update',
  uniqueKey: 'lost a unique value to another item',
  failover: 'fenced by a forced failover',
  path: 'lost to a higher-ranked patch of the same path',
  retry: 'took effect twice after a retry in another region',
};

/** The writes that have lost or raced in one region since it started, also in containers that keep no losers. */
export function DiscardedWrites({
  region,
  containers,
  chosen,
  topology,
}: {
  region: string;
  containers: Container[];
  /** Limits the losing writes to one container. Races are listed for all. */
  chosen?: Container;
  topology: Topology;
}) {
  const ranges = useLoad(() => manage<Range[]>('GET', 'replication'), [], POLL_MS).data ?? [];
  const sumIn = (name: string, rid: string, countIn: (range: Range) => number | undefined) =>
    ranges
      .filter((range) => range.region === name && range.container === rid)
      .reduce((sum, range) => sum + (countIn(range) ?? 0), 0);
  const losses = (chosen ? [chosen] : containers).flatMap(({ rid, database, container }) =>
    Object.entries(CAUSES).flatMap(([cause, text]) => {
      const count = sumIn(region, rid, ({ discarded }) => discarded?.[cause]);
      return count === 0 ? [] : `${database} / ${container}: ${formatCount(count, 'write')} ${text}`;
    }),
  );
  // A region counts only the conditional writes that it receives.
  const regions = [...new Set(ranges.map((range) => range.region))];
  const races = containers.flatMap(({ rid, database, container }) => {
    const count = Math.max(0, ...regions.map((name) => sumIn(name, rid, (range) => range.conditionRaces)));
    return count === 0 ? [] : <Race owner={{ database, container }} count={count} topology={topology} />;
  });
  return (
    <>
      <Counts title="Losing writes" region={region} lines={losses} />
      <Counts title="Races of conditions" region="the regions" lines={races} advice={RACE_ADVICE} />
    </>
  );
}

function Race({ owner, count, topology }: { owner: ContainerName; count: number; topology: Topology }) {
  const home = homeOf(topology, owner);
  return (
    <>
      {ownerName(owner)}: at least {formatCount(count, 'conditional write')} met a concurrent write.
      {home?.region ? (
        ` Its home is now ${home.region}.`
      ) : (
        <div class="row compact">
          <code>
            {homeCommand(`${owner.database}/${owner.container}`, topology.account.regions[0] ?? '')}
          </code>
          <Button label={`Set a home for ${ownerName(owner)}`} onClick={() => askForHome(topology, [owner])}>
            Set a home
          </Button>
        </div>
      )}
    </>
  );
}

function Counts(props: { title: string; region: string; lines: ComponentChildren[]; advice?: string }) {
  const { title, region, lines, advice } = props;
  if (lines.length === 0) return null;
  return (
    <section class="card" aria-label={title}>
      <h2>
        {title} since {region} started
      </h2>
      <ul>
        {lines.map((line, at) => (
          <li key={at}>{line}</li>
        ))}
      </ul>
      {advice && <p class="muted">{advice}</p>}
    </section>
  );
}
