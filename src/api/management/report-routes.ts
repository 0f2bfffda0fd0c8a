/** `/report`: what the requests have cost since the start, or since the report was last reset. */
import { type AccountState, homeOf } from '../../account/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { type CostReport, costReportOf, homeCommand, namesOf } from '../../monitor/index.ts';
import type { Deployment, PartitionStatus, RegionStatus } from './deployment.ts';
import { statuses } from './region-routes.ts';

type Count = 'losingWrites' | 'conditionRaces';
/** Each count by the container's rid. */
type Conflicts = Readonly<Record<Count, ReadonlyMap<string, number>>>;

const conflictsAtReset = new WeakMap<Deployment, Conflicts>();

export async function showReport({ deployment }: { readonly deployment: Deployment }): Promise<CostReport> {
  const answers = await Promise.all(deployment.regions.map((region) => deployment.costs(region, 'read')));
  const parts = answers.flat().filter((part) => part !== undefined);
  if (parts.length === 0)
    throw new DatabaseError(
      'Conflict',
      'No running process records costs; start the server, or each node of a cluster, with --report.',
    );
  const warnings = deployment.regions
    .filter((_, place) => answers[place]?.length === 0 || answers[place]?.includes(undefined))
    .map((region) => `The requests of ${region} are incomplete: a process is down, or records no costs.`);
  const [before, now] = [conflictsAtReset.get(deployment), await conflictsOf(deployment)];
  const rowsOf = (name: Count) =>
    [...now[name]].flatMap(([rid, count]) => {
      const names = namesOf(deployment.directory.state, rid);
      const writes = count - (before?.[name].get(rid) ?? 0);
      if (names === undefined || writes <= 0) return [];
      const container = names.join('/');
      const cure = name === 'conditionRaces' && cureOf(deployment.directory.state, rid, container);
      return [{ container, writes, ...cure }];
    });
  return {
    ...costReportOf(parts, rowsOf('losingWrites'), warnings),
    conditionRaces: rowsOf('conditionRaces'),
  };
}

function cureOf(state: AccountState, rid: string, name: string): { home: string } | { command: string } {
  const record = state.containers[rid];
  const home = record && homeOf(state, record);
  return home === undefined ? { command: homeCommand(name, state.regions[0]?.name ?? '') } : { home };
}

export async function resetReport({ deployment }: { readonly deployment: Deployment }): Promise<object> {
  await Promise.all(deployment.regions.map((region) => deployment.costs(region, 'reset')));
  conflictsAtReset.set(deployment, await conflictsOf(deployment));
  return {};
}

/** Leaves the requests between `pause` and `resume` out of the report. */
export function switchReport(mode: 'pause' | 'resume'): typeof resetReport {
  return async ({ deployment }) => {
    await Promise.all(deployment.regions.map((region) => deployment.costs(region, mode)));
    return {};
  };
}

async function conflictsOf(deployment: Deployment): Promise<Conflicts> {
  const regions = await statuses(deployment);
  return {
    losingWrites: highestOf(regions, ({ discarded = {} }) =>
      Object.values(discarded).reduce((a, b) => a + b, 0),
    ),
    conditionRaces: highestOf(regions, ({ conditionRaces = 0 }) => conditionRaces),
  };
}

/** Several regions see one conflict, so a container's count is the highest of any region. */
function highestOf(
  regions: readonly RegionStatus[],
  countOf: (partition: PartitionStatus) => number,
): Map<string, number> {
  const highest = new Map<string, number>();
  for (const { partitions } of regions) {
    const sums = new Map<string, number>();
    for (const one of partitions) sums.set(one.container, (sums.get(one.container) ?? 0) + countOf(one));
    for (const [rid, sum] of sums) highest.set(rid, Math.max(sum, highest.get(rid) ?? 0));
  }
  return highest;
}
