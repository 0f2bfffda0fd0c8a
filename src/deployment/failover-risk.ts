/**
 * Measures what a forced failover put at risk, and keeps the report in the account.
 *
 * The writes at risk are those of the lost region that its successor lacked. The first report is an estimate:
 * the successor's replication lag, and the time since the other regions' last contact (their `exposure`). It
 * records what the successor had (`replicated`). When the lost region answers again, it counts the writes in
 * its later entries.
 */
import { type Directory, type FailoverReport, servingRegions } from '../account/index.ts';
import type { Deployment, PartitionStatus, RegionStatus } from '../api/management/index.ts';
import type { Logger } from '../base/index.ts';
import { type Origin, VersionVector } from '../causality/index.ts';
import type { Runtime } from '../runtime/index.ts';

export interface FailoverRiskOptions {
  readonly runtime: Runtime;
  readonly logger: Logger;
  readonly directory: Pick<Directory, 'state' | 'execute'>;
  /** Absent: no reports are made. */
  readonly observer?: Pick<Deployment, 'status' | 'metrics' | 'lags' | 'countUnreplicated'>;
  readonly shard?: number | undefined;
}

/**
 * Records the writes at risk in a forced failover. Call it once `region` can no longer write. With an `id`,
 * the report replaces the one that has it.
 */
export async function reportRisk(
  options: FailoverRiskOptions,
  region: string,
  known: Partial<Pick<FailoverReport, 'id' | 'homes'>> = {},
): Promise<void> {
  const { logger, directory, observer } = options;
  const isStrong = directory.state.consistency.level === 'Strong';
  const [lost, estimate] = await Promise.all([
    isStrong ? undefined : observer?.status(region),
    estimateRisk(options, region),
  ]);
  if (estimate === undefined) return;
  const report = await counted(options, { ...estimate, ...known }, lost);
  logger.warn(describe(report));
  await directory.execute({ kind: 'reportFailover', report });
}

/** What is known of the writes that the loss of `region` puts at risk. */
export async function estimateRisk(
  { runtime, directory, observer, shard }: FailoverRiskOptions,
  region: string,
): Promise<FailoverReport | undefined> {
  if (observer === undefined) return undefined;
  const { regions, revision: id, consistency } = directory.state;
  const lost = regions.find(({ name }) => name === region);
  const origin = lost?.origin ?? 0;
  const others = servingRegions(directory.state).filter(({ name }) => name !== region);
  const successor = regions.find(({ name }) => name !== region)?.name ?? '';
  const report = { id, atMs: runtime.nowMs(), region, origin, successor, shard, writes: 0, windowMs: 0 };
  // At Strong a successor has every acknowledged write.
  if (consistency.level === 'Strong') return report;
  const [successorStatus, ...metrics] = await Promise.all([
    observer.status(successor),
    ...others.map(({ name }) => observer.metrics(name)),
  ]);
  // A successor without a link of its own to the lost region got its writes through a neighbour.
  const exposure = metrics
    .map((one) => one?.exposure?.filter((peer) => peer.region === region) ?? [])
    .find(({ length }) => length > 0);
  const { state } = directory;
  // Rows of secondary indexes are no client's writes.
  const ranges = successorStatus?.partitions.filter(
    ({ container }) => state.containers[container]?.definition.secondaryIndex === undefined,
  );
  const lag = lost && ranges && observer.lags.lacking(state, lost, ranges);
  // A coordinator that took over after the loss has never read the lost region.
  const writes = lag?.operations ?? exposure?.reduce((sum, one) => sum + one.writes, 0) ?? 0;
  // Since a restart no region may have been linked to the lost one. No missing write is older than the lag.
  const oldestMs = lag?.operations ? lag.ms : null;
  const windowMs = exposure === undefined ? oldestMs : Math.max(...exposure.map((one) => one.windowMs));
  const positions = successorStatus?.partitions.map((one) => [
    `${one.container} ${one.pkRangeId}`,
    entriesOf(origin, one),
  ]);
  return { ...report, writes, windowMs, replicated: Object.fromEntries(positions ?? []) };
}

/**
 * Replaces estimates with exact counts, for each lost region that answers again and has not written since.
 */
export async function completeReports(options: FailoverRiskOptions): Promise<void> {
  const { logger, directory, observer, shard } = options;
  const own = (directory.state.failovers ?? []).filter((report) => report.shard === shard);
  for (const { origin, name, phase } of directory.state.regions) {
    const open = own.findLast((report) => report.origin === origin);
    if (open?.replicated === undefined || phase === undefined) continue;
    const report = await counted(options, open, await observer?.status(name));
    if (report === open) continue;
    logger.info(describe(report));
    await directory.execute({ kind: 'reportFailover', report });
  }
}

async function counted(
  { observer }: FailoverRiskOptions,
  report: FailoverReport,
  lost: RegionStatus | undefined,
): Promise<FailoverReport> {
  const { replicated = {}, ...exact } = report;
  if (lost?.origin !== report.origin || !lost.isSettled || lost.role !== 'read') return report;
  const { writes = 0, isExact = false } =
    (await observer?.countUnreplicated?.(report.region, replicated)) ?? {};
  if (!isExact) return writes > report.writes ? { ...report, writes } : report;
  // A link that lasted under a second was never sampled. If no write is missing, no time is at risk.
  return { ...exact, writes, windowMs: exact.windowMs ?? (writes === 0 ? 0 : null) };
}

function entriesOf(origin: Origin, { vector }: PartitionStatus): number {
  return new VersionVector(vector).get(origin);
}

function describe({ region, shard, writes, windowMs, replicated, homes }: FailoverReport): string {
  const subject = shard === undefined ? region : `${region}, shard ${shard}`;
  const count = replicated === undefined ? writes : `${writes} known`;
  const window = windowMs === null ? 'an unknown time' : `${windowMs} ms`;
  const moved = homes === undefined ? '' : `; homes moved: ${homes.length}`;
  return `forced failover of ${subject}: ${count} writes and ${window} at risk${moved}`;
}
