/**
 * Runs the steps of one attempt at a write in its shard, on the partitions' optimistic transactions.
 *
 * The steps begin in the atomic step, and most end there. Those that use up their allowance go on between
 * other requests, without locks. The step that commits then checks that nothing they read has changed, and
 * stamps their writes anew.
 */

import type { AccountState, PartitionRecord } from '../../account/index.ts';
import { asBuffer, type Steps, WORK_PER_TURN } from '../../base/index.ts';
import {
  etagOf,
  idIn,
  type PartitionWriter,
  type Pins,
  type StoredPut,
  type Transaction,
  unfinishedIn,
} from '../../partition/index.ts';
import type { ContainerHandle } from '../catalog/container-handle.ts';
import type { Item } from '../model-operations.ts';
import { isUncommitted, MISPLACED, OVERTAKEN } from '../requests/uncommitted.ts';
import { joinId, readKey } from './draft.ts';
import type { Work } from './write-interfaces.ts';
import type { YieldingWrites } from './yielding-writes.ts';

/** Writers of an item of this size wait for each other at once, so that none works in vain. */
const QUEUED_BYTES_MIN = 32 << 10;

export interface OpenPartition {
  readonly handle: ContainerHandle;
  readonly record: PartitionRecord;
  readonly partition: PartitionWriter;
}

export function itemOf(put: StoredPut | undefined): Item | undefined {
  return put && { body: asBuffer(put.body), etag: etagOf(put), time: put.time, ttl: put.ttl };
}

/** Call `begin`. If that returns false, await `finish`, and call `resume` at once. At last, `release`. */
export class StepRun {
  readonly #writes: YieldingWrites;
  readonly #work: Pick<Work, 'contender' | 'mayLeave'>;
  readonly #transactions: readonly Transaction[];
  #paused: Paused | undefined;
  #steps: Steps<void> | undefined;
  #failure: { readonly error: unknown } | undefined;

  constructor(
    writes: YieldingWrites,
    work: Pick<Work, 'contender' | 'mayLeave'>,
    transactions: readonly Transaction[],
  ) {
    this.#transactions = transactions;
    this.#writes = writes;
    this.#work = work;
    work.contender.beginAttempt();
  }

  /** Whether the write can commit in this step. @throws OVERTAKEN if another write bars one of its items. */
  begin(steps: Steps<void> | undefined): boolean {
    const { contender } = this.#work;
    this.#steps = steps;
    while (steps?.next().done === false) {
      contender.add(WORK_PER_TURN);
      if (contender.isDue) return false;
    }
    // The commit compares and hashes large items, which `finish` does ahead.
    if (steps !== undefined && contender.isDue) return false;
    if (!contender.passes(() => this.#writtenIds())) throw OVERTAKEN;
    return true;
  }

  /** Runs the remaining steps, and then `after`. `places` has one member for each transaction. */
  async finish(
    places: readonly OpenPartition[],
    requestedAtMs: number | undefined,
    after?: Steps<void>,
  ): Promise<void> {
    const { runtime, directory, containers, operationTimeoutMs } = this.#writes.options;
    const { contender, mayLeave } = this.#work;
    const physical = [...new Map(places.map((place) => [place.partition, place])).values()];
    const pins = new Map(physical.map(({ partition }) => [partition, partition.items.pin()]));
    const modelKeys = physical.map(({ partition }) => partition.items.unique?.modelKeys);
    const sinceMs = requestedAtMs ?? runtime.monotonicMs();
    this.#paused = { physical, pins, modelKeys, fencing: directory.state.fencing, sinceMs };
    for (const [at, transaction] of this.#transactions.entries())
      transaction.pins = pins.get((places[at] as OpenPartition).partition);
    const large = this.#used().filter(({ found }) => (found?.body.length ?? 0) >= QUEUED_BYTES_MIN);
    if (
      !contender.join(large.map(({ id }) => id)) ||
      !contender.passes(() => this.#used().map(({ id }) => id)) ||
      (large.length > 0 && contender.givesWayTo(physical.flatMap(({ partition }) => [...partition.arrivals])))
    )
      throw OVERTAKEN;
    const leaveMs = mayLeave ? runtime.monotonicMs() + operationTimeoutMs / 4 : Infinity;
    await this.#writes.finish(this.#allSteps(leaveMs, after), sinceMs, () => {
      contender.options.check?.();
      for (const { handle, record, partition } of physical) containers.requireOpen(handle, record, partition);
      return unfinishedIn(physical.map(({ partition }) => partition));
    });
  }

  *#allSteps(leaveMs: number, after?: Steps<void>): Steps<void> {
    const steps = this.#steps as Steps<void>;
    try {
      do {
        yield;
        this.#work.contender.add(WORK_PER_TURN);
        if (this.#writes.options.runtime.monotonicMs() >= leaveMs) this.#leave();
      } while (steps.next().done !== true);
      for (const transaction of this.#transactions) {
        yield* transaction.lookAhead();
        yield;
      }
      if (after !== undefined) yield* after;
    } catch (error) {
      if (isUncommitted(error)) throw error;
      // The error counts only if what the steps have read still holds.
      this.#failure = { error };
    }
  }

  #leave(): never {
    for (const { id, found } of this.#used())
      this.#work.contender.known.set(readKey(id), { item: itemOf(found) });
    // No allowance would last.
    this.#work.contender.add(Infinity);
    throw MISPLACED;
  }

  /**
   * `moveToNow` lets the transactions commit in this step, and returns false if a write has intervened.
   * @throws OVERTAKEN then, and otherwise what the steps have thrown.
   */
  resume(moveToNow: () => boolean): void {
    const { directory, containers } = this.#writes.options;
    const { physical, fencing, modelKeys } = this.#paused as Paused;
    for (const { handle, record, partition } of physical) containers.requireOpen(handle, record, partition);
    const hasSameRules =
      directory.state.fencing.generation === fencing.generation &&
      directory.state.fencing.isDue === fencing.isDue &&
      physical.every(
        ({ handle, partition }, at) =>
          containers.present(handle) === handle && partition.items.unique?.modelKeys === modelKeys[at],
      );
    if (!hasSameRules || !moveToNow()) {
      this.#work.contender.lose(this.#writtenIds());
      throw OVERTAKEN;
    }
    if (this.#failure !== undefined) throw this.#failure.error;
  }

  /** `committing`, followed by `steps` if the write has yielded, since its versions have changed then. */
  afterCommit(
    committing: Promise<unknown> | undefined,
    steps: () => Steps<void>,
  ): Promise<unknown> | undefined {
    const paused = this.#paused;
    return paused === undefined
      ? committing
      : committing?.then(() => this.#writes.finish(steps(), paused.sinceMs));
  }

  release(): void {
    if (this.#paused !== undefined) for (const pins of this.#paused.pins.values()) pins.release();
  }

  #writtenIds(): string[] {
    return this.#used().flatMap(({ id, isWritten }) => (isWritten ? id : []));
  }

  #used(): { id: string; found: StoredPut | undefined; isWritten: boolean }[] {
    const { scope } = this.#work.contender.options;
    if (scope === undefined) return [];
    return this.#transactions.flatMap((transaction, part) =>
      transaction.used().map(({ key, ...use }) => ({ id: joinId(scope, part, idIn(key)), ...use })),
    );
  }
}

/** What a run keeps while it yields. */
interface Paused {
  readonly physical: readonly OpenPartition[];
  readonly pins: ReadonlyMap<PartitionWriter, Pins>;
  /** The rules under which the steps run: the unique keys of each partition, and the account's fence. */
  readonly modelKeys: readonly unknown[];
  readonly fencing: AccountState['fencing'];
  readonly sinceMs: number;
}
