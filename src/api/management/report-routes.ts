/** `/report`: what the requests have cost since the start, or since the report was last reset. */
import { DatabaseError } from '../../errors/index.ts';
import { type CostReport, costReportOf, namesOf } from '../../monitor/index.ts';
import type { Deployment } from './deployment.ts';
import { statuses } from './region-routes.ts';

/** The counts of losing writes at the last reset, by the container's rid. */
const losingAtReset = new WeakMap<Deployment, ReadonlyMap<string, number>>();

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
  const before = losingAtReset.get(deployment);
  const losingWrites = [...(await losingWritesOf(deployment))].flatMap(([rid, count]) => {
    const names = namesOf(deployment.directory.state, rid);
    const writes = count - (before?.get(rid) ?? 0);
    return names !== undefined && writes > 0 ? [{ container: names.join('/'), writes }] : [];
  });
  return costReportOf(parts, losingWrites, warnings);
}

export async function resetReport({ deployment }: { readonly deployment: Deployment }): Promise<object> {
  await Promise.all(deployment.regions.map((region) => deployment.costs(region, 'reset')));
  losingAtReset.set(deployment, await losingWritesOf(deployment));
  return {};
}

/** Each region sees the same conflicts, so a container's count is the highest of any region. */
async function losingWritesOf(deployment: Deployment): Promise<Map<string, number>> {
  const highest = new Map<string, number>();
  for (const { partitions } of await statuses(deployment)) {
    const sums = new Map<string, number>();
    for (const { container, discarded = {} } of partitions)
      for (const count of Object.values(discarded)) sums.set(container, (sums.get(container) ?? 0) + count);
    for (const [rid, sum] of sums) highest.set(rid, Math.max(sum, highest.get(rid) ?? 0));
  }
  return highest;
}
