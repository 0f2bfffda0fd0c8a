import type { ResultHead } from '../engine.ts';
import type { PartitionScope } from '../model-operations.ts';
import type { OptimisticTransaction } from './optimistic-transaction.ts';

/** Resolves with undefined if it has to run again. */
type Attempt = () => Promise<ResultHead | undefined>;

/** Optimistic transactions on a contended item take turns: at once, all but one would fail in every round. */
export class ContendedItems {
  /** The last transaction in the queue of each contended item. */
  readonly #queues = new Map<string, Promise<unknown>>();

  /** Repeats an attempt of `transaction` until it commits or throws. */
  async commit(
    scope: PartitionScope,
    transaction: OptimisticTransaction,
    attempt: Attempt,
  ): Promise<ResultHead> {
    while (transaction.contendedId === undefined) {
      const head = await attempt();
      if (head !== undefined) return head;
    }
    const key = JSON.stringify([scope.path, scope.partitionKey, transaction.contendedId]);
    const repeat = async (): Promise<ResultHead> => (await attempt()) ?? repeat();
    const turn = Promise.resolve(this.#queues.get(key)).then(repeat, repeat);
    this.#queues.set(key, turn);
    try {
      return await turn;
    } finally {
      if (this.#queues.get(key) === turn) this.#queues.delete(key);
    }
  }
}
