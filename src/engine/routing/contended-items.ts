/**
 * Keeps optimistic transactions on one hot item from failing each other again and again.
 *
 * Such a transaction runs its callback in this process on assumed item states, and the shard commits it only
 * if they were right. If another writer changes an item between two attempts, the item is *contended*. The
 * transaction then waits in a queue of this process, and assumes the state that its predecessor has left, so
 * its next attempt usually commits.
 */
import type { ResultHead } from '../messages.ts';
import type { PartitionScope } from '../model-operations.ts';
import type { JointScope, LogicalPartition } from '../transaction-operations.ts';
import type { OptimisticTransaction, StepOutcome } from './optimistic-transaction.ts';

/** Resolves with undefined if it has to run again. */
type Attempt = () => Promise<ResultHead | undefined>;

/**
 * The queue name of an item, the same in every transaction. In a joint one, ids begin with the part's index.
 */
function nameOf(scope: PartitionScope | JointScope, id: string): string {
  const name = ({ path, partitionKey }: LogicalPartition, own: string) =>
    JSON.stringify([path.database, path.container, partitionKey, own]);
  if (!('others' in scope)) return name(scope, id);
  return name(scope.others[Number.parseInt(id, 10) - 1] ?? scope, id.slice(id.indexOf(' ') + 1));
}

/** A transaction joins the queues of all its items in one step, so there is no deadlock. */
export class ContendedItems {
  /**
   * For each contended item, resolves when its last queued transaction ends, with the item's new state if
   * known.
   */
  readonly #queues = new Map<string, Promise<StepOutcome | undefined>>();

  /** Repeats an attempt of `transaction` until it commits or throws. */
  async commit(
    scope: PartitionScope,
    transaction: OptimisticTransaction,
    attempt: Attempt,
  ): Promise<ResultHead> {
    for (;;) {
      const head = await attempt();
      if (head !== undefined) return head;
      const queued = transaction.usedIds.filter((id) => this.#queues.has(nameOf(scope, id)));
      const contended = [...queued, ...transaction.contendedIds];
      if (contended.length > 0)
        return this.#inTurn(scope, new Set([...contended, ...transaction.writtenIds]), transaction, attempt);
    }
  }

  #inTurn(
    scope: PartitionScope,
    ids: ReadonlySet<string>,
    transaction: OptimisticTransaction,
    attempt: Attempt,
  ): Promise<ResultHead> {
    const places = [...ids].map((id) => {
      const name = nameOf(scope, id);
      return { id, name, before: this.#queues.get(name) };
    });
    const repeat = async (): Promise<ResultHead> => (await attempt()) ?? repeat();
    const waits = places.map(async ({ id, before }) => {
      const left = await before;
      if (left !== undefined) transaction.assume(id, left);
    });
    const turn = Promise.all(waits).then(repeat);
    for (const { id, name } of places) {
      const end = turn.then(
        () => transaction.left(id),
        () => undefined,
      );
      this.#queues.set(name, end);
      void end.then(() => this.#queues.get(name) === end && this.#queues.delete(name));
    }
    return turn;
  }
}
