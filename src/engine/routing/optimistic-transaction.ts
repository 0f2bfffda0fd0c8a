/**
 * A transaction whose callback runs in another process than its shard. The callback runs on assumptions, at
 * first that no item exists and no write fails. The shard replays its steps in one transaction and commits
 * only if every assumption held; otherwise it corrects them, and the callback runs again.
 */

import { createHash } from 'node:crypto';
import { finish, LARGE_TEXT_BYTES, type Steps, WorkBudget } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { CooperativeScheduler } from '../../runtime/index.ts';
import type { Items } from '../items-interface.ts';
import type { ResultHead } from '../messages.ts';
import type { Change, Item, ItemTransaction, PartitionScope } from '../model-operations.ts';
import { LONG_WRITES_MIN, LongTransaction, withYields } from '../models/long-transaction.ts';
import { REPEAT } from '../requests/callback-errors.ts';
import { demandFit } from './message-size.ts';
import { decodeError, encodeError, type WireError } from './wire-error.ts';

/** A read, or with `change` a write. `assumed` is the fingerprint of its outcome. */
interface Step {
  readonly id: string;
  readonly change?: Change;
  readonly assumed: string;
}

/**
 * One run of a callback. If the callback threw, the shard only checks its assumptions and commits nothing.
 */
export interface Attempt {
  readonly steps: readonly Step[];
  readonly isAborted: boolean;
}

export interface StepOutcome {
  readonly item?: Item | undefined;
  readonly error?: WireError;
}

/** The maps are keyed by the index of a step. */
export interface Verdict {
  /** Present if the transaction committed. */
  readonly head?: ResultHead;
  readonly written?: ReadonlyMap<number, Item | undefined>;
  readonly corrections: ReadonlyMap<number, StepOutcome>;
}

const ABORT = Symbol('the optimistic transaction is aborted');

/** An etag alone would not do: a merge of concurrent edits changes the body under the winner's etag. */
function fingerprint({ item, error }: StepOutcome): string {
  if (error !== undefined) return JSON.stringify([error.code, error.message, error.unique]);
  return item === undefined ? '' : createHash('sha256').update(item.etag).update(item.body).digest('base64');
}

/** The shard's side: replays an attempt, and commits it if all its assumptions hold. */
export async function replay(
  items: Pick<Items, 'transact'>,
  scope: PartitionScope,
  attempt: Attempt,
): Promise<Verdict> {
  const written = new Map<number, Item | undefined>();
  const corrections = new Map<number, StepOutcome>();
  function* repeat(transaction: ItemTransaction): Steps<void> {
    corrections.clear();
    const changed = new Set<string>();
    for (const [index, { id, change, assumed }] of attempt.steps.entries()) {
      // The write before this read was assumed to fail, so the attempt is already wrong.
      if (change === undefined && changed.has(id)) continue;
      yield;
      let outcome: StepOutcome = {};
      try {
        if (change === undefined) outcome = { item: transaction.get(id) };
        else {
          written.set(index, transaction.write(id, change));
          changed.add(id);
        }
      } catch (error) {
        if (!(error instanceof DatabaseError)) throw error;
        outcome = { error: encodeError(error) };
      }
      if (fingerprint(outcome) !== assumed) corrections.set(index, outcome);
    }
    if (corrections.size > 0) throw REPEAT;
    if (attempt.isAborted) throw ABORT;
  }
  const bytes = attempt.steps.reduce(
    (sum, { change }) => sum + (change?.kind === 'put' ? change.body.length : 0),
    0,
  );
  const isLong = attempt.steps.length >= LONG_WRITES_MIN || bytes >= LARGE_TEXT_BYTES;
  const body = (transaction: ItemTransaction) =>
    isLong ? withYields(transaction, repeat(transaction)) : finish(repeat(transaction));
  try {
    return { head: await items.transact(scope, body), written, corrections };
  } catch (error) {
    if (error !== ABORT && error !== REPEAT) throw error;
    demandFit([...corrections.values()].map(({ item }) => item?.body));
    return { corrections };
  }
}

/** The caller's side. */
export class OptimisticTransaction implements ItemTransaction {
  /** The items that another writer changed between two attempts. */
  readonly contendedIds = new Set<string>();
  /** What the shard has corrected, by the key of a step. */
  readonly #known = new Map<string, StepOutcome>();
  #steps: { readonly step: Step; readonly key: string; readonly item: Item | undefined }[] = [];
  readonly #visible = new Map<string, Item | undefined>();
  readonly #writeCounts = new Map<string, number>();
  readonly #budget: WorkBudget;
  #long = new LongTransaction();

  constructor(scheduler: CooperativeScheduler) {
    this.#budget = new WorkBudget(scheduler);
  }

  /** The items that the last attempt read or wrote. */
  get usedIds(): string[] {
    return [...this.#visible.keys()];
  }

  get writtenIds(): string[] {
    return [...this.#writeCounts.keys()];
  }

  /** After the commit: the item as the transaction left it, if it used the item. */
  left(id: string): StepOutcome | undefined {
    return this.#visible.has(id) ? { item: this.#visible.get(id) } : undefined;
  }

  /** Gives the next attempt a better guess at an item. The shard checks it like any other assumption. */
  assume(id: string, outcome: StepOutcome): void {
    this.#known.set(`read ${id}`, outcome);
  }

  /** Runs the callback once. Resolves with undefined if it has to run again. */
  async attempt(
    body: (transaction: ItemTransaction) => void,
    send: (attempt: Attempt) => Promise<Verdict>,
  ): Promise<ResultHead | undefined> {
    this.#long = new LongTransaction();
    this.#steps = [];
    this.#visible.clear();
    this.#writeCounts.clear();
    let thrown: { readonly error: unknown } | undefined;
    try {
      const running = this.#budget.finish(this.#long.runOnCopies(() => body(this)));
      if (running !== undefined) await running;
    } catch (error) {
      thrown = { error };
    }
    demandFit(this.#steps.map(({ item }) => item?.body));
    const steps = this.#steps.map(({ step }) => step);
    const { head, written, corrections } = await send({ steps, isAborted: thrown !== undefined });
    // An aborted attempt has a head if the shard recognized a retry.
    if (thrown !== undefined && head === undefined && corrections.size === 0) throw thrown.error;
    for (const [index, { step, key, item }] of this.#steps.entries()) {
      if (item !== undefined) Object.assign(item, written?.get(index));
      const correction = corrections.get(index);
      if (correction === undefined) continue;
      if (this.#known.has(key)) this.contendedIds.add(step.id);
      this.#known.set(key, correction);
    }
    return head;
  }

  postpone<T>(steps: Steps<T>): T {
    return this.#long.postpone(steps);
  }

  get(id: string): Item | undefined {
    if (!this.#visible.has(id)) this.#visible.set(id, this.#record(`read ${id}`, { id }, undefined).item);
    return this.#visible.get(id);
  }

  write(id: string, change: Change): Item | undefined {
    if (change.kind === 'keep') {
      const kept = this.get(id);
      if (change.program !== undefined) this.#record(`keep ${id}`, { id, change }, undefined);
      return kept;
    }
    const count = (this.#writeCounts.get(id) ?? 0) + 1;
    this.#writeCounts.set(id, count);
    // The commit fills in the etag, the time and the system properties.
    const item = change.kind === 'put' ? { body: change.body, etag: '', time: 0 } : undefined;
    this.#record(`${count} ${id}`, { id, change }, item);
    this.#visible.set(id, item);
    return item;
  }

  #record(key: string, step: Omit<Step, 'assumed'>, item: Item | undefined): StepOutcome {
    const outcome = this.#known.get(key) ?? {};
    this.#steps.push({ step: { ...step, assumed: fingerprint(outcome) }, key, item });
    if (outcome.error !== undefined) throw decodeError(outcome.error);
    return outcome;
  }
}
