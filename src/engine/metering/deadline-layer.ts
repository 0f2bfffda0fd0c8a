/**
 * The outermost layer of a shard's item operations. It passes each through the `OperationRunner`, which
 * checks its budget of request units, enforces its deadline and counts it for the metrics.
 *
 * One client request must be counted once. So the steps of a transaction or of a retry bypass the runner, and
 * a read on behalf of another shard only pays this shard's budgets.
 */
import type { Conflicts } from '../engine.ts';
import type { Items, OtherShards } from '../items-interface.ts';
import type { PartitionScope } from '../model-operations.ts';
import { defineItems, OPERATIONS, operationOf } from '../operations.ts';
import { rowsCharge } from '../requests/charge.ts';
import { throughIndexing } from '../requests/indexing-backlog.ts';
import type { ModelWrites } from '../writes/write-interfaces.ts';
import type { OperationRunner } from './operation-runner.ts';

/** Admits, times and counts every operation of `inner`. */
export function withDeadlines(inner: Items, runner: OperationRunner): Items {
  const timed = defineItems((name) => {
    const { isRead, isLongRunning } = OPERATIONS[name];
    const operation = operationOf(inner, name);
    return (request, argument) => {
      const dated = isLongRunning || request.triggers !== undefined ? runner.dated(request) : request;
      return runner.run(name, dated, (inward) => operation(inward, argument), isRead);
    };
  });
  const scan = throughIndexing(runner.runtime, timed.scan);
  const parts = chargedParts(inner, runner);
  return {
    ...timed,
    read: (target) => runner.read(inner, target),
    bulk: (request) => runner.runBulk(inner, runner.dated(request)),
    snapshot: parts.snapshot,
    changes: (request) => (request.roomBytes === undefined ? timed : parts).changes(request),
    logMarks: inner.logMarks,
    logHeads: inner.logHeads,
    // Part of a retryable write, which is itself admitted and counted.
    readRetry: inner.readRetry,
    // The commit is admitted and counted for the whole transaction.
    beginTransaction: inner.beginTransaction,
    alignTransaction: inner.alignTransaction,
    stage: inner.stage,
    releaseReplies: inner.releaseReplies,
    validateTransaction: inner.validateTransaction,
    finishTransaction: inner.finishTransaction,
    renewTransaction: inner.renewTransaction,
    endTransaction: inner.endTransaction,
    query: throughIndexing(runner.runtime, timed.query),
    scan(request) {
      // A later page waits for its budget: otherwise a scan that costs more than the budget could never end.
      const refill = request.continuation === undefined ? undefined : runner.awaitBudget(request);
      return refill?.then(() => scan(request)) ?? scan(request);
    },
    attempt: (scope, work) => runner.run(nameOf(scope), scope, (inward) => inner.attempt(inward, work)),
    replay: (scope, attempt) => runner.run(nameOf(scope), scope, (inward) => inner.replay(inward, attempt)),
  };
}

/** An attempt counts under the name of the write that has made it. */
function nameOf(scope: PartitionScope): keyof ModelWrites {
  if ('others' in scope) return 'transactMany';
  return 'id' in scope ? 'modify' : 'transact';
}

/**
 * Reads on behalf of another shard, which counts the client's request. This shard only charges its budgets.
 */
function chargedParts(inner: Items, runner: OperationRunner): OtherShards {
  return {
    async snapshot(request) {
      if (!('read' in request)) {
        if (request.waitsForBudget) await runner.awaitBudget(request);
        runner.parts?.admitPart(request);
      } else if (request.read.kind === 'close' && request.read.bill !== undefined) {
        const { charge, ...scope } = request.read.bill;
        runner.parts?.payPart({ path: request.path, ...scope }, charge);
      }
      return inner.snapshot(request);
    },
    async changes(request) {
      // With a `roomBytes` of 0, the request only asks for a position.
      if (request.roomBytes !== 0) runner.parts?.admitPart(request);
      const result = await inner.changes(request);
      runner.parts?.payPart(request, rowsCharge(result));
      return result;
    },
  };
}

/** The conflicts feed under the same deadlines. It is charged as metadata. */
export function timedConflicts(runner: OperationRunner, inner: Conflicts): Conflicts {
  return {
    list: (path, withDetails, withHidden) =>
      runner.runUncharged('listConflicts', () => inner.list(path, withDetails, withHidden)),
    read: (path, id, key) => runner.runUncharged('readConflict', () => inner.read(path, id, key)),
    delete: (path, id, key) => runner.runUncharged('deleteConflict', () => inner.delete(path, id, key)),
    awaitsCorrection: (path) => runner.runUncharged('listConflicts', () => inner.awaitsCorrection(path)),
  };
}
