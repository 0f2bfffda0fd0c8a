/**
 * A read region passes a forwardable transaction on to the write region, and a write region passes a serial
 * one on to the serial region. The callback runs here, optimistically, and the other region commits what it
 * decided if its reads still hold.
 *
 * The *serial region* is the one that orders Cassandra's lightweight transactions. Each *attempt* sends the
 * versions that the callback read, and its writes. The committing region's *verdict* either commits them, or
 * returns the current items (`corrections`) for the next attempt. A sender that keeps losing to nearer
 * writers gets a short *hold* on the logical partition; see partition-holds.ts.
 */
import {
  type AccountState,
  type Directory,
  isDraining,
  serialRegionOf,
  takesWrites,
  writeRegionFor,
} from '../../account/index.ts';
import { asBuffer } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { type Runtime, waitUntil } from '../../runtime/index.ts';
import { awaitRevision } from '../catalog/await-revision.ts';
import { effectiveKeyOf, partitionFor } from '../catalog/container-handle.ts';
import type { Containers } from '../catalog/containers.ts';
import { throughSplits } from '../catalog/region-partitions.ts';
import type { ItemOperations } from '../items/item-operations.ts';
import type { Items } from '../items-interface.ts';
import type { ResultHead } from '../messages.ts';
import type { Item, ItemTransaction, PartitionScope } from '../model-operations.ts';
import { modifyBy } from '../models/model-writes.ts';
import { rethrowUnwrapped, wrappingErrors } from '../requests/callback-errors.ts';
import { overloaded } from '../requests/overload.ts';
import { ContendedItems } from '../routing/contended-items.ts';
import {
  type Attempt,
  OptimisticTransaction,
  replay,
  type Verdict,
} from '../routing/optimistic-transaction.ts';
import { decodeError, encodeError } from '../routing/wire-error.ts';
import type { ForwardedWrite, Forwarder, WriteOutcome } from './forwarding.ts';
import type { PartitionHolds } from './partition-holds.ts';
import { sessionDemand } from './request-gate.ts';

interface ForwardedWritesOptions {
  readonly runtime: Runtime;
  readonly region: string;
  readonly directory: Directory;
  readonly containers: Containers;
  readonly items: ItemOperations;
  readonly forwarder: Forwarder;
  readonly holds: PartitionHolds;
  readonly operationTimeoutMs: number;
}

type Body = (transaction: ItemTransaction) => void;

/** A transaction starts new attempts during this share of its timeout. */
const RETRY_SHARE = 0.8;
const RETRY_AFTER_MS = 50;
const DRAIN_POLL_MS = 20;
/** A hold lasts three round trips, and at least long enough for a busy sender to run its callback. */
const HOLD_TRIPS = 3;
const HOLD_MS_MIN = 100;

/** The region that commits a transaction of a client of `region`. */
function committerOf(
  state: AccountState,
  region: string,
  { isSerial, isForwardable }: PartitionScope,
): string {
  if (isSerial === true && takesWrites(state, region)) return serialRegionOf(state);
  return isForwardable === true ? writeRegionFor(state, region) : region;
}

/**
 * Overrides `modify` and `transact` for scopes that are forwardable or serial, or that another region holds.
 */
export function withForwardedWrites(inner: Items, options: ForwardedWritesOptions): Items {
  const { region, directory, holds } = options;
  const contended = new ContendedItems();
  const isForwarded = (scope: PartitionScope) => committerOf(directory.state, region, scope) !== region;
  const isLocal = (scope: PartitionScope) =>
    !isForwarded(scope) &&
    holds.turnOf(region, scope) === undefined &&
    !(scope.isForwardable === true && isDraining(directory.state, region));
  const run = async (scope: PartitionScope, body: Body) => {
    if (scope.isForwardable === true) await awaitDrain(options, scope);
    if (isForwarded(scope)) return forward(options, contended, scope, body);
    await holds.turnOf(region, scope);
    return inner.transact(scope, body);
  };
  return {
    ...inner,
    transact: (scope, body) => (isLocal(scope) ? inner.transact(scope, body) : run(scope, body)),
    modify: (target, change) =>
      isLocal(target) ? inner.modify(target, change) : modifyBy((body) => run(target, body), target, change),
  };
}

/** Holds a write while its write region hands over: the next one may still lack the client's last write. */
async function awaitDrain(options: ForwardedWritesOptions, scope: PartitionScope): Promise<void> {
  const { runtime, directory, region, operationTimeoutMs } = options;
  const isDrained = () => !isDraining(directory.state, writeRegionFor(directory.state, region));
  const timeoutMs = operationTimeoutMs * RETRY_SHARE;
  const times = { pollMs: DRAIN_POLL_MS, timeoutMs, sinceMs: scope.requestedAtMs };
  if (await waitUntil(runtime, isDrained, times)) return;
  throw new DatabaseError('ServiceUnavailable', 'The write region is handing over its role.');
}

async function forward(
  options: ForwardedWritesOptions,
  contended: ContendedItems,
  given: PartitionScope,
  body: Body,
): Promise<ResultHead> {
  const { runtime, region, directory, forwarder, operationTimeoutMs } = options;
  const { path, partitionKey, isSerial, isIndexBuilder, requestedAtMs = runtime.monotonicMs() } = given;
  const usedMs = () => runtime.monotonicMs() - requestedAtMs;
  // A shard that lacks the partition redirects its caller before anything is written.
  await throughSplits(() => placeOf(options, given));
  // The first attempt only guesses the items, so its failure is no sign of contention.
  let holdMs = 0;
  const send = async (attempt: Attempt): Promise<Verdict> => {
    if (usedMs() >= operationTimeoutMs * RETRY_SHARE) throw overloaded('contention', RETRY_AFTER_MS);
    const { state } = directory;
    const write = {
      kind: 'write',
      scope: {
        path,
        partitionKey,
        ...(isSerial && { isSerial }),
        ...(isIndexBuilder && { isIndexBuilder }),
        ...(given.findsHidden && { findsHidden: true }),
      },
      attempt,
      revision: state.revision,
      sender: { region, holdMs },
    } as const;
    const sentMs = runtime.monotonicMs();
    const outcome = await forwarder.write(
      committerOf(state, region, given),
      write,
      operationTimeoutMs - usedMs(),
    );
    holdMs = HOLD_MS_MIN + HOLD_TRIPS * (runtime.monotonicMs() - sentMs);
    if ('error' in outcome) throw decodeError(outcome.error);
    const { written = [], corrections } = outcome.verdict;
    for (const item of [...written.values(), ...[...corrections.values()].map((one) => one.item)])
      adopt(item);
    return outcome.verdict;
  };
  const transaction = new OptimisticTransaction();
  const head = await contended.commit(given, transaction, () => transaction.attempt(body, send));
  await awaitReplication(options, { ...given, requestedAtMs, sessionToken: head.sessionToken });
  return { ...head, basedOn: 0 };
}

async function placeOf({ items, containers }: ForwardedWritesOptions, scope: PartitionScope) {
  const handle = items.owner(scope.path, scope);
  const record = partitionFor(handle, effectiveKeyOf(handle, scope.partitionKey));
  return { record, partition: await containers.partition(handle, record) };
}

/** Lets the client read its write in this region. The write has succeeded even if it arrives late. */
async function awaitReplication(options: ForwardedWritesOptions, request: PartitionScope): Promise<void> {
  try {
    await throughSplits(async () => {
      const { record, partition } = await placeOf(options, request);
      const demand = sessionDemand(record, request);
      if (demand !== undefined) await options.items.reach({ partition, demand, request });
    });
  } catch (error) {
    if (!(error instanceof DatabaseError)) throw error;
  }
}

/** Structured cloning turns buffers into plain byte arrays. */
function adopt(holder: Pick<Item, 'body'> | undefined): void {
  if (holder !== undefined) Object.assign(holder, { body: asBuffer(holder.body) });
}

/** The write region's side. `items` must not forward again. */
export async function commitForwarded(
  { runtime, directory, holds }: Pick<ForwardedWritesOptions, 'runtime' | 'directory' | 'holds'>,
  items: Items,
  { scope, attempt, revision, sender = { region: '', holdMs: 0 } }: ForwardedWrite,
): Promise<WriteOutcome> {
  // The sender may have learned sooner of a new container, or of a failover.
  await awaitRevision(runtime, directory, revision);
  for (const { change } of attempt.steps) if (change?.kind === 'put') adopt(change);
  const transact: Items['transact'] = (within, body) =>
    items.transact(within, wrappingErrors(body)).catch(rethrowUnwrapped);
  await holds.turnOf(sender.region, scope);
  try {
    const verdict = await replay({ transact }, scope, attempt);
    if (verdict.corrections.size === 0) holds.release(sender.region, scope);
    else if (sender.holdMs > 0) holds.take(sender.region, scope, sender.holdMs);
    return { verdict };
  } catch (error) {
    if (error instanceof DatabaseError) return { error: encodeError(error) };
    throw error;
  }
}
