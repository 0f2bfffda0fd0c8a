import type { DeploymentDriver } from '../environment/deployment-driver.ts';
import type { DeploymentUnderTest } from '../environment/region-under-test.ts';
import type { World } from '../environment/world.ts';
import { judgeCounters } from '../workloads/counters.ts';
import { judgeLists } from '../workloads/lists.ts';
import { judgeFilters } from '../workloads/patch-shapes.ts';
import { BOUND, needsLeases } from '../workloads/swarm.ts';
import type { Workload } from '../workloads/workload.ts';
import { judgeLevel, promised } from './client-checks.ts';
import { judgeHistory, type OperationRecord, valuesAsked } from './client-history.ts';
import { judgeConditional } from './conditional-writes.ts';
import { judgeConflicts } from './conflict-history.ts';
import { judgeSet } from './inserted-set.ts';
import { itemValue } from './item-value.ts';
import type { Ledger } from './ledger.ts';
import { levelDemands } from './level-demands.ts';
import { nameOf } from './model-item.ts';
import type { Observer } from './observer.ts';
import { judgeQueries } from './query-history.ts';
import { judgeTokens } from './token-history.ts';
import { countTraps } from './traps.ts';

/* Which checker is asked about which part of a world's history. */

/** Reads with a token wait about this long before another region is asked. */
const FORWARDED_AFTER_MS = 900;

interface Cast {
  readonly driver: DeploymentDriver;
  readonly ledger: Ledger;
  readonly observer: Observer;
  readonly workload: Workload;
  readonly deployment: DeploymentUnderTest;
}

/** All that clients were told, now that every region has everything. */
export function judgeClients(world: World, cast: Cast): void {
  const { swarm, violations, counts } = world;
  const { driver, ledger, workload, observer } = cast;
  const { records } = workload;
  const wipes = (region: string) => driver.logsLost(region);
  const outlastsDisks = swarm.account === 'strong' && !driver.hasLostQuorum;
  const mustLast = (record: OperationRecord) =>
    record.wipes === driver.wipes(record.region) || (outlastsDisks && !record.isVoid);
  const regions = driver.names;
  const judgement = { ledger, violations, regions, wipes, mustLast, needsLeases: needsLeases(swarm) };
  const levelDemand = levelDemandOf(world, driver, records);
  judgeHistory(records, { ...judgement, levelDemand, forwardedAfterMs: FORWARDED_AFTER_MS });
  counts.set('elements of sets judged', judgeSet({ ...judgement, records, found: observer.found }));
  counts.set('filters of patches judged', judgeFilters(records, judgement));
  counts.set(
    'conflicts of items that gave way',
    judgeConflicts({ ...world, ledger, regions, deployment: cast.deployment }),
  );
  counts.set('counters judged', judgeCounters({ ...judgement, records, driver }));
  judgeOneOrder(world, { driver, ledger }, records);
  const changes = ledger.partitions().flatMap((number) => [...ledger.changes(number)]);
  counts.set('writes fenced', changes.filter((change) => ledger.isFenced(change)).length);
  judgeTokens(records, violations);
  judgeQueries(workload.queries, { ...judgement, asked: valuesAsked(records) });
  judgeLevel({ ...judgement, records, swarm, driver });
  const isFenced =
    swarm.account === 'strong' &&
    [...swarm.regions, ...records.map(({ region }) => region)].every((region) => driver.wipes(region) === 0);
  if (isFenced || (swarm.account !== 'multi' && !driver.hasLostWriter)) judgeOneWriter(world, ledger);
  for (const [name, count] of countTraps({ ledger, records, regions })) counts.set(name, count);
}

/** What Strong and BoundedStaleness demand of reads, for as long as anybody promises that. */
function levelDemandOf(
  { swarm, counts }: World,
  driver: DeploymentDriver,
  records: readonly OperationRecord[],
) {
  if (!needsLeases(swarm)) return undefined;
  if (swarm.account === 'strong')
    return levelDemands(records, { operations: 0, ms: 0 }, driver.quorumLostAtMs);
  // What a write region had not passed on is missing for good, or for as long as it is given up.
  const isWhole = swarm.account !== 'multi' && !driver.hasLostWriter;
  const untilMs = isWhole ? Number.POSITIVE_INFINITY : driver.firstLossAtMs;
  counts.set('bounds judged only until a region was lost', Number(Number.isFinite(untilMs)));
  return levelDemands(records, BOUND, untilMs);
}

/** Where one region writes, and none of it was lost, what clients saw there has one order. */
function judgeOneOrder(
  { swarm, counts, violations }: World,
  { driver, ledger }: Pick<Cast, 'driver' | 'ledger'>,
  records: readonly OperationRecord[],
): void {
  const [writer = ''] = swarm.regions;
  if (swarm.account === 'multi' || swarm.defaultTtl !== undefined || driver.wipes(writer) > 0) return;
  const hasMoved = driver.successions.length > 0;
  if (hasMoved && (swarm.account !== 'strong' || driver.hasLostQuorum)) return;
  const isOrdered = ({ region, request }: OperationRecord) =>
    request.level === undefined && (swarm.account === 'strong' || region === writer);
  const isHere = (record: OperationRecord) =>
    !record.isVoid && (hasMoved ? isOrdered(record) : record.region === writer);
  counts.set('transactions on lists judged', judgeLists(records.filter(isHere), violations));
  const judgement = { mayHaveHappened: happeningsIn(ledger, records), violations };
  const { judged, givenUp } = judgeConditional(records.flatMap(promised).filter(isOrdered), judgement);
  counts.set('compare-and-set histories judged', judged);
  counts.set('compare-and-set histories given up', givenUp);
}

/** Tells whether some log may have a write: a put by its value, a delete by the number of its item's. */
function happeningsIn(ledger: Ledger, records: readonly OperationRecord[]) {
  const values = new Set<string>();
  const unexplained = new Map<string, number>();
  const count = (key: string, by: number) => unexplained.set(key, (unexplained.get(key) ?? 0) + by);
  for (const { key, operation } of ledger.partitions().flatMap((number) => [...ledger.changes(number)])) {
    if (operation.kind === 'put') values.add(itemValue(operation.body));
    if (operation.kind === 'delete') count(key, 1);
  }
  for (const { key, request, outcome } of records) {
    if (request.kind === 'delete' && outcome?.kind === 'ok') count(key, -1);
  }
  return ({ key, request: { kind, value = '' } }: OperationRecord) =>
    kind === 'delete' ? (unexplained.get(key) ?? 0) > 0 : values.has(value);
}

/** I15: where one region writes at a time, whoever writes has seen all that was written before. */
function judgeOneWriter({ violations, counts }: World, ledger: Ledger): void {
  counts.set('histories of one writer at a time judged', 1);
  for (const number of ledger.partitions()) {
    const entries = ledger.universe(number);
    const effective = [...entries.values()].filter(({ changes }) =>
      changes.some((one) => !ledger.isFenced(one)),
    );
    // A write that saw another has the larger context.
    effective.sort((a, b) => a.context.total() - b.context.total());
    for (const [index, { dot, context }] of effective.entries()) {
      const before = effective[index - 1]?.dot;
      if (before === undefined || context.covers(before)) continue;
      const pair = `${nameOf(dot)} and ${nameOf(before)}`;
      violations.report(
        'I15 one region writes at a time',
        `partition ${number}: ${pair} saw nothing of each other`,
      );
      return;
    }
  }
}
