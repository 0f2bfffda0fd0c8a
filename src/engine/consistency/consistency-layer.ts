/**
 * Wraps the engine's item operations, and chooses for each how `ConsistencyGuard` protects it:
 *
 * - `guard.read` serves a read here only while this region holds a *read lease*, a time-limited promise that
 *   its data is recent enough. Otherwise it forwards the read to another region.
 * - `guard.afterCommit` delays the reply to a write until it is committed, which at Strong needs the peers.
 * - `guard.withLease` is for a write that also reads, such as a transaction. It cannot be forwarded.
 *
 * Only Strong and BoundedStaleness need this. An operation that is taken straight from `inner` has no guard.
 */

import type { Items } from '../items-interface.ts';
import type { ForwardedCall } from '../links/forwarder.ts';
import type { ChangeRequest, ChangeResult, FeedResult, ItemResult } from '../messages.ts';
import { defineItems, OPERATIONS, type Operation, operationOf } from '../operations.ts';
import type { ConsistencyGuard } from './consistency-guard.ts';

/** Repeats a read of the change feed, without `waitMs`, until it finds a change. */
type Poll = (request: ChangeRequest, read: Items['changes']) => Promise<ChangeResult>;

/** Gives every operation of `inner` the guarantees of the account's consistency level. */
export function withConsistency(inner: Items, guard: ConsistencyGuard, poll: Poll): Items {
  const guardRead = (kind: keyof Items): Operation => {
    const read = operationOf<ItemResult | FeedResult>(inner, kind);
    return (request) =>
      guard.isActive ? guard.read({ kind, request } as ForwardedCall, () => read(request)) : read(request);
  };
  const guardWrite = (name: keyof Items): Operation => {
    const write = operationOf(inner, name);
    // A trigger may read other items.
    return (request, argument) =>
      request.triggers === undefined
        ? guard.afterCommit(write(request, argument), request)
        : guard.withLease(() => write(request, argument), request);
  };
  const guarded = defineItems((name) => (OPERATIONS[name].isRead ? guardRead(name) : guardWrite(name)));
  return {
    ...guarded,
    read: (request) =>
      guard.isActive
        ? guard.read({ kind: 'read', request }, async () => inner.read(request))
        : inner.read(request),
    // Each read of a long poll needs its own lease, and a forwarded read must not wait.
    changes: (request) =>
      request.waitMs === undefined ? guarded.changes(request) : poll(request, guarded.changes),
    // The level applies to opening a snapshot, which does not change afterwards.
    snapshot: (request) => ('read' in request ? inner : guarded).snapshot(request),
    readRetry: inner.readRetry,
    logMarks: inner.logMarks,
    logHeads: inner.logHeads,
    attempt: (scope, work) => guard.withLease(() => inner.attempt(scope, work), scope),
    replay: (scope, attempt) => guard.withLease(() => inner.replay(scope, attempt), scope),
    // The steps of a commit across shards have no guard. Its second phase waits for the other regions, and
    // waiting in these steps would keep earlier commits from reaching them.
    prepareTransaction: inner.prepareTransaction,
    alignTransaction: inner.alignTransaction,
    releaseReplies: inner.releaseReplies,
    validateTransaction: inner.validateTransaction,
    renewTransaction: inner.renewTransaction,
    endTransaction: inner.endTransaction,
    batch: (request) =>
      request.operations.some(({ kind }) => kind === 'read')
        ? guard.withLease(() => inner.batch(request), request)
        : guarded.batch(request),
  };
}
