/**
 * Runs the bodies of `modify`, `transact` and `transactMany` (decision 223).
 *
 * Each attempt first offers the body to the shard, which runs it on the items themselves. If the shard is in
 * another process or region, or the body takes longer than an operation may, the runner makes a draft, and
 * has the shard replay it. `Contention` repeats an attempt that another write has overtaken.
 */
import { isSteps, LARGE_TEXT_BYTES, type Steps, WorkBudget } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { CooperativeScheduler, type Runtime } from '../../runtime/index.ts';
import type { ItemResult } from '../messages.ts';
import type { Body, Change, Item, ItemTransaction, Retried, Valued } from '../model-operations.ts';
import { isUncommitted, OVERTAKEN } from '../requests/uncommitted.ts';
import type { JointBody, JointResult } from '../transaction-operations.ts';
import { type Contender, Contention } from './contention.ts';
import { Draft, isRefused, REFUSED, verdictOf, type WriteScope } from './draft.ts';
import type { ModelWrites, WriteAttempts } from './write-interfaces.ts';

export interface WriteRunnerOptions {
  readonly runtime: Runtime;
  readonly operationTimeoutMs: number;
}

export function statusOf({ kind }: Change, exists: boolean): ItemResult['status'] {
  if (kind === 'put') return exists ? 200 : 201;
  return kind === 'delete' && exists ? 204 : 304;
}

export function modelWrites(options: WriteRunnerOptions, shard: WriteAttempts): ModelWrites {
  const runner = new WriteRunner(options, shard);
  return {
    async modify(target, decide, budget) {
      const { value, ...head } = await runner.run(
        target,
        (parts) => modifySteps(parts[0] as ItemTransaction, target.id, decide),
        budget,
      );
      if (head.earlier !== undefined) return { ...head, status: 304, etag: undefined, body: undefined };
      return { status: value.status, etag: value.item?.etag, body: value.item?.body, ...head };
    },
    transact: (scope, body, budget) =>
      runner.run(scope, (parts) => body(parts[0] as ItemTransaction), budget),
    transactMany: <T>(scope: WriteScope, body: JointBody<T>, budget?: WorkBudget) =>
      runner.run(scope, body, budget) as Promise<JointResult & Valued<T>>,
  };
}

function* modifySteps(
  transaction: ItemTransaction,
  id: string,
  decide: Body<Item | undefined, Change>,
): Steps<{ readonly status: ItemResult['status']; readonly item: Item | undefined }> {
  const current = transaction.get(id);
  if (current !== undefined && current.body.length >= LARGE_TEXT_BYTES) yield;
  const decided = decide(current);
  const change = isSteps(decided) ? yield* decided : decided;
  return { status: statusOf(change, current !== undefined), item: transaction.write(id, change) };
}

/** A body, and the outcome of its last run. An error of its own passes through the engine as `REFUSED`. */
export class BodyRuns<T> {
  value: T | undefined;
  thrown: unknown;
  readonly #body: JointBody<T>;

  constructor(body: JointBody<T>) {
    this.#body = body;
  }

  /** Undefined if the body has ended. */
  start(parts: readonly ItemTransaction[]): Steps<void> | undefined {
    try {
      const result = this.#body(parts);
      if (isSteps(result)) return this.#follow(result);
      this.value = result;
      return undefined;
    } catch (error) {
      throw this.refusal(error);
    }
  }

  /** Runs the body on a draft. Resolves with whether it has thrown. */
  async fill(draft: Draft, budget: WorkBudget): Promise<boolean> {
    return budget.finish(this.#caught(draft));
  }

  refusal(error: unknown): DatabaseError {
    this.thrown = error;
    return error instanceof DatabaseError ? error : REFUSED;
  }

  *#caught(draft: Draft): Steps<boolean> {
    try {
      yield* this.start(draft.parts) ?? [];
      return false;
    } catch {
      return true;
    }
  }

  *#follow(steps: Steps<T>): Steps<void> {
    try {
      this.value = yield* steps;
    } catch (error) {
      throw this.refusal(error);
    }
  }
}

/** One call of the runner. */
interface Write {
  readonly runs: BodyRuns<unknown>;
  budget: WorkBudget | undefined;
  previousMs?: number;
}

class WriteRunner {
  readonly #runtime: Runtime;
  readonly #shard: WriteAttempts;
  readonly #contention: Contention;
  readonly #scheduler: CooperativeScheduler;

  constructor({ runtime, operationTimeoutMs }: WriteRunnerOptions, shard: WriteAttempts) {
    this.#runtime = runtime;
    this.#shard = shard;
    this.#contention = new Contention(runtime, operationTimeoutMs);
    this.#scheduler = new CooperativeScheduler(runtime);
  }

  /** With a `budget`, each attempt is an operation with a timeout of its own. Otherwise they share one. */
  run<T>(
    scope: WriteScope,
    body: JointBody<T>,
    budget: WorkBudget | undefined,
  ): Promise<Retried & Valued<T>> {
    const runs = new BodyRuns(body);
    const sinceMs = scope.requestedAtMs ?? (budget === undefined ? this.#runtime.monotonicMs() : undefined);
    const write: Write = { runs, budget };
    const check = (): void => {
      try {
        budget?.check();
      } catch (error) {
        throw runs.refusal(error);
      }
    };
    const steps = (parts: readonly ItemTransaction[]) => runs.start(parts);
    const dated = (): WriteScope => (sinceMs === undefined ? scope : { ...scope, requestedAtMs: sinceMs });
    let attempts = 0;
    const attempt = (contender: Contender): Promise<Retried> =>
      this.#shard
        .attempt(attempts++ === 0 ? scope : dated(), { contender, steps, mayLeave: sinceMs === undefined })
        .catch((error: unknown) =>
          isUncommitted(error, 'misplaced') ? this.#draft(write, dated(), contender) : Promise.reject(error),
        );
    return this.#contention.repeat({ scope, check, sinceMs }, attempt).then(
      (head) => Object.assign(head, { value: runs.value as T }),
      (error: unknown) => Promise.reject(isRefused(error) ? runs.thrown : error),
    );
  }

  async #draft(write: Write, scope: WriteScope, contender: Contender): Promise<Retried> {
    const draft = new Draft(scope, contender.known);
    write.budget ??= new WorkBudget(this.#scheduler);
    const isAborted = await write.runs.fill(draft, write.budget);
    const steps = await write.budget.finish(draft.fingerprinted());
    const sentMs = this.#runtime.monotonicMs();
    const attempt = { steps, isAborted, previousMs: write.previousMs };
    const { head, written, corrections } = await verdictOf(this.#shard.replay(scope, attempt));
    // An aborted draft has a head if the shard has recognized a retry.
    if (head !== undefined) {
      if (head.earlier === undefined) draft.complete(written ?? new Map());
      else contender.known.clear();
      return head;
    }
    if (corrections.size === 0) throw REFUSED;
    write.previousMs = this.#runtime.monotonicMs() - sentMs;
    // The first draft only guesses the items, so its failure alone is no sign of contention.
    const changed = draft.correct(corrections);
    const queued = draft.usedIds.filter((id) => contender.isQueued(id));
    if (changed.length > 0) contender.lose([...changed, ...queued, ...draft.writtenIds]);
    else if (queued.length > 0) contender.join([...queued, ...draft.writtenIds]);
    throw OVERTAKEN;
  }
}
