/**
 * Runs a transaction over several logical partitions of one shard. It first opens the partitions, and then
 * runs the caller's body and commits in one synchronous step, so the body needs no locks. Each physical
 * partition gets one log entry, and all share a group commit (`JointCommit`).
 *
 * A retried command that has already run returns its logged outcome instead. A commit is refused if another
 * transaction has *reserved* one of its item keys or unique values; a `Claimant` lists those of one logical
 * partition.
 */

import type { Steps } from '../../base/index.ts';
import type { HybridTime } from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { JointCommit, type PartitionWriter, unfinishedIn } from '../../partition/index.ts';
import { effectiveKeyOf, partitionFor } from '../catalog/container-handle.ts';
import { throughSplits } from '../catalog/region-partitions.ts';
import { headOf } from '../consistency/request-gate.ts';
import type { ItemOperations } from '../items/item-operations.ts';
import type { ItemTransaction } from '../model-operations.ts';
import { LONG_WRITES_MIN, LongTransaction } from '../models/long-transaction.ts';
import { ModelTransaction } from '../models/model-transaction.ts';
import { findEarlier, type ModelWritesOptions, requireUnfenced } from '../models/model-writes.ts';
import type { Claimant } from '../models/reservations.ts';
import { LOOKUP_CHARGE, totalCharge } from '../requests/charge.ts';
import { overloaded } from '../requests/overload.ts';
import { ResultError } from '../requests/result-error.ts';
import type { JointResult, JointScope, LogicalPartition } from '../transaction-operations.ts';
import type { PreparedTransactions } from './prepared-transactions.ts';

const RETRY_AFTER_MS = 2;

type Opened = Awaited<ReturnType<ItemOperations['openForTransaction']>>;
type Place = Opened & { readonly scope: LogicalPartition; readonly epk: string };

export interface JointOptions extends ModelWritesOptions {
  readonly prepared: Pick<PreparedTransactions, 'demandInOrder' | 'attemptOf'>;
}

/** A transaction whose body has run. `places` and `claimants` have one element for each logical partition. */
export interface JointStep {
  readonly joint: JointCommit;
  readonly places: readonly Place[];
  readonly claimants: readonly Claimant[];
}

/**
 * What logs a transaction in place of its commit. The steps follow those of the body, and change nothing. The
 * function that they return runs in the atomic step.
 */
export type JointEnding = (step: JointStep) => Steps<() => Promise<unknown>>;

/** See `TransactionOperations.transactMany`. */
export function transactMany(
  options: JointOptions,
  scope: JointScope,
  body: (parts: readonly ItemTransaction[]) => void,
  ending?: JointEnding,
  mayYield = true,
): Promise<JointResult> {
  const { attempts } = options;
  const { reserver } = scope;
  const { reservations } = attempts;
  return throughSplits(async () => {
    const places = await openAll(options, scope);
    const physical = [...new Map(places.toReversed().map((one) => [one.partition, one])).values()];
    const partitions = physical.map(({ partition }) => partition);
    const unfinished = unfinishedIn(partitions);
    if (unfinished !== undefined) await unfinished;
    const timesNow = () => physical.map(({ partition }) => partition.applied.time);
    const resultOf = (charge: number, lastTimes = timesNow(), time?: HybridTime): JointResult =>
      jointResultOf(options, places[0] as Place, physical, { charge, lastTimes, time });
    requireOpen(options, physical);
    const earlier = findEarlierInAny(scope, places, physical);
    if (earlier !== undefined) {
      await Promise.all(physical.map(({ partition }) => partition.settled(partition.applied.lsn)));
      return { ...resultOf(LOOKUP_CHARGE), ...earlier };
    }
    requireOnlyAttempt(options, scope);
    physical[0]?.partition.writes.follow(scope.afterTime);
    const joint = new JointCommit(scope.decision);
    const long = new LongTransaction();
    try {
      const parts = places.map((place) => partOf(joint, place, scope, mayYield ? long : undefined));
      const claimants = parts.map(({ claimant }) => claimant);
      const end = ending && long.afterBody(ending({ joint, places, claimants }));
      try {
        body(parts);
      } catch (error) {
        if (!long.isPostponed) throw error;
        const hasSameRules = await long.run(options, scope, places, parts);
        requireOpen(options, physical);
        if (findEarlierInAny(scope, places, physical) || !hasSameRules() || !joint.moveToNow())
          return transactMany(options, scope, body, ending, false);
        requireOnlyAttempt(options, scope);
        body(parts);
      }
      if (reservations.blocks(claimants, reserver)) await reservations.refuse(claimants, reserver);
      if (physical.length > 1) options.prepared.demandInOrder(partitions);
      const lsns = physical.map(({ partition }) => partition.applied.lsn);
      const committing = physical[0]?.partition.history.log.atomically(
        () => end?.() ?? joint.commit({ mayYield: parts[0]?.onApplied === undefined }),
        () => parts[0]?.onApplied !== undefined,
      );
      if (physical.some(({ partition }, at) => partition.applied.lsn !== lsns[at])) parts[0]?.onApplied?.();
      const applying = unfinishedIn(partitions)?.then(timesNow) ?? timesNow();
      await long.withResults(committing);
      const lastTimes = Array.isArray(applying) ? applying : await applying;
      if (reserver !== undefined) reservations.end(reserver);
      return resultOf(totalCharge(parts.map(({ charge }) => charge)), lastTimes, joint.time);
    } catch (error) {
      // The wait below could replace this error by one that promises that nothing was written.
      if (error instanceof DatabaseError && error.code === 'RequestTimeout') throw error;
      // An error may reveal stored data, so it waits until that data is durable.
      await joint.settled();
      throw ResultError.withHead(error, resultOf(LOOKUP_CHARGE));
    } finally {
      long.release();
    }
  });
}

function partOf(
  joint: JointCommit,
  { handle, record, partition, epk, scope: { partitionKey } }: Place,
  { retry }: JointScope,
  long: LongTransaction | undefined,
): ModelTransaction {
  const inner = joint.join(partition, epk, record.range);
  const part = new ModelTransaction(handle, { partitionKey, retry }, inner, (step) =>
    joint.noteStep(partition, step),
  );
  part.long = long;
  return part;
}

function jointResultOf(
  { directory }: JointOptions,
  first: Place,
  physical: readonly Place[],
  {
    charge,
    lastTimes,
    time,
  }: { charge: number; lastTimes: readonly HybridTime[]; time: HybridTime | undefined },
): JointResult {
  const headAt = ({ handle, record, partition }: Place, own: number) =>
    headOf(directory.state, handle, record, partition, own);
  const parts = physical.map((place, at) => ({
    scope: place.scope,
    head: { time, lastTime: lastTimes[at], ...headAt(place, 0) },
  }));
  return { parts, ...headAt(first, charge) };
}

function requireOpen({ containers }: JointOptions, physical: readonly Place[]): void {
  for (const { handle, record, partition } of physical) containers.requireOpen(handle, record, partition);
}

function requireOnlyAttempt({ runtime, attempts, prepared }: JointOptions, scope: JointScope): void {
  // An earlier attempt is prepared, and may still commit.
  if (scope.retry !== undefined && prepared.attemptOf(scope.retry) !== undefined)
    throw overloaded('contention', RETRY_AFTER_MS);
  requireUnfenced(runtime, attempts, scope);
}

function findEarlierInAny(
  { retry, statements }: JointScope,
  places: readonly Place[],
  physical: readonly Place[],
): Pick<JointResult, 'earlier' | 'earlierStatement'> | undefined {
  if (retry === undefined) return undefined;
  for (const [at, { partition }] of (statements === undefined ? physical : places).entries()) {
    const found = findEarlier(partition, retry, statements?.[at]);
    if (found !== undefined) return found;
  }
  return undefined;
}

/** Waits once for each physical partition. */
async function openAll({ items }: ModelWritesOptions, joint: JointScope): Promise<Place[]> {
  const { others, path, partitionKey, intendedContainerRid } = joint;
  const first = { path, partitionKey, ...(intendedContainerRid && { intendedContainerRid }) };
  const opened = new Map<PartitionWriter['number'], Opened>();
  const places: Place[] = [];
  const turn = others.length < LONG_WRITES_MIN ? undefined : items.yieldingWrites.begin(joint.requestedAtMs);
  for (const scope of [first, ...others]) {
    if (turn !== undefined && places.length % LONG_WRITES_MIN === 0) await turn();
    const context = scope === first ? joint : scope;
    const owner = items.owner(scope.path, context);
    const epk = effectiveKeyOf(owner, scope.partitionKey);
    const record = partitionFor(owner, epk);
    const place =
      opened.get(record.number) ?? (await items.openForTransaction(owner, record, epk, context, true));
    if (place.record === record) opened.set(record.number, place);
    places.push({ scope, epk, ...place });
  }
  return places;
}
