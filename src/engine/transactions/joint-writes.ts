/**
 * Runs a transaction over several logical partitions of one shard. It first opens the partitions, and then
 * runs the caller's work, which needs no locks (`StepRun`). Each physical
 * partition gets one log entry, and all share a group commit (`JointCommit`).
 *
 * A retried command that has already run returns its logged outcome instead. A commit is refused if another
 * transaction has *reserved* one of its item keys or unique values; a `Claimant` lists those of one logical
 * partition.
 */

import { finish, type Steps } from '../../base/index.ts';
import type { HybridTime } from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { JointCommit, type PartitionWriter, unfinishedIn } from '../../partition/index.ts';
import { ModelTransaction } from '../attempts/model-transaction.ts';
import {
  checkWork,
  findEarlier,
  type ModelWritesOptions,
  requireUnfenced,
} from '../attempts/model-writes.ts';
import type { Claimant } from '../attempts/reservations.ts';
import { effectiveKeyOf, partitionFor } from '../catalog/container-handle.ts';
import { throughSplits } from '../catalog/region-partitions.ts';
import { headOf } from '../consistency/request-gate.ts';
import type { ItemOperations } from '../items/item-operations.ts';
import { LOOKUP_CHARGE, totalCharge } from '../requests/charge.ts';
import { overloaded } from '../requests/overload.ts';
import { ResultError } from '../requests/result-error.ts';
import { isUncommitted } from '../requests/uncommitted.ts';
import type { JointResult, JointScope, LogicalPartition } from '../transaction-operations.ts';
import { StepRun } from '../writes/step-run.ts';
import type { Work } from '../writes/write-interfaces.ts';
import type { PreparedTransactions } from './prepared-transactions.ts';

const RETRY_AFTER_MS = 2;
/** Opening this many logical partitions takes about a millisecond. */
const OPENED_AT_ONCE = 256;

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

/** See `WriteAttempts.attempt`. */
export function transactMany(
  options: JointOptions,
  scope: JointScope,
  work: Work,
  ending?: JointEnding,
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
    let run: StepRun | undefined;
    let endRunning: (() => void) | undefined;
    try {
      const parts = places.map((place) => partOf(joint, place, scope, work));
      const claimants = parts.map(({ claimant }) => claimant);
      run = new StepRun(
        options.items.yieldingWrites,
        work,
        parts.map(({ inner }) => inner),
      );
      const logging: Logging = {};
      const ended = endingSteps(ending, { joint, places, claimants }, logging);
      checkWork(options, scope, work);
      if (run.begin(work.steps(parts))) finish(ended);
      else {
        endRunning = scope.retry && attempts.noteRunning(scope.retry);
        await run.finish(places, scope.requestedAtMs, ended);
        run.resume(() => {
          if (findEarlierInAny(scope, places, physical)) return false;
          requireOnlyAttempt(options, scope);
          checkWork(options, scope, work);
          return joint.moveToNow();
        });
      }
      work.beforeCommit?.();
      if (reservations.blocks(claimants, reserver)) await reservations.refuse(claimants, reserver);
      if (physical.length > 1) options.prepared.demandInOrder(partitions);
      const lsns = physical.map(({ partition }) => partition.applied.lsn);
      const committing = physical[0]?.partition.history.log.atomically(
        () => logging.end?.() ?? joint.commit({ mayYield: parts[0]?.onApplied === undefined }),
        () => parts[0]?.onApplied !== undefined,
      );
      if (physical.some(({ partition }, at) => partition.applied.lsn !== lsns[at])) parts[0]?.onApplied?.();
      const applying = unfinishedIn(partitions)?.then(timesNow) ?? timesNow();
      await run.afterCommit(committing, () => resultSteps(parts));
      const lastTimes = Array.isArray(applying) ? applying : await applying;
      if (reserver !== undefined) reservations.end(reserver);
      return resultOf(totalCharge(parts.map(({ charge }) => charge)), lastTimes, joint.time);
    } catch (error) {
      if (isUncommitted(error)) throw error;
      // The wait below could replace this error by one that promises that nothing was written.
      if (error instanceof DatabaseError && error.code === 'RequestTimeout') throw error;
      // An error may reveal stored data, so it waits until that data is durable.
      await joint.settled();
      throw ResultError.withHead(error, resultOf(LOOKUP_CHARGE));
    } finally {
      endRunning?.();
      run?.release();
    }
  });
}

interface Logging {
  end?: () => Promise<unknown>;
}

function* endingSteps(ending: JointEnding | undefined, step: JointStep, into: Logging): Steps<void> {
  if (ending !== undefined) into.end = yield* ending(step);
}

function* resultSteps(parts: readonly ModelTransaction[]): Steps<void> {
  for (const part of parts) {
    yield* part.updateResults();
    yield;
  }
}

function partOf(
  joint: JointCommit,
  { handle, record, partition, epk, scope: { partitionKey } }: Place,
  { retry }: JointScope,
  { contender }: Work,
): ModelTransaction {
  const inner = joint.join(partition, epk, record.range);
  const part = new ModelTransaction(handle, { partitionKey, retry }, inner, (step) =>
    joint.noteStep(partition, step),
  );
  part.contender = contender;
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
  const turn = others.length < OPENED_AT_ONCE ? undefined : items.yieldingWrites.begin(joint.requestedAtMs);
  for (const scope of [first, ...others]) {
    if (turn !== undefined && places.length % OPENED_AT_ONCE === 0) await turn();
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
