/**
 * A commit of thousands of changes, which would stall the event loop if it ran in one step (decision 211).
 *
 * Its entries take their LSNs at once. Everything else runs in steps: making the entries, changing the items,
 * and appending to the log. To the rest of the region the entries are in flight meanwhile. But later entries
 * of the shard's other partitions can become durable before them.
 *
 * Nobody sees half of the changes. Requests and background jobs wait for `AppliedPosition.unfinished`. Code
 * that reads the partition's items without having waited runs the remaining steps first.
 */
import { assert, type Steps } from '../../base/index.ts';
import type { Lsn } from '../../log/index.ts';
import type { UnfinishedCommit } from '../state/applied-position.ts';
import type { Delivery } from './delivery.ts';
import type { EntryPlace, Sequencer } from './sequencer.ts';

/** The entries that one partition gets. */
export interface CommitShare {
  readonly sequencer: Sequencer;
  readonly places: readonly EntryPlace[];
}

/** For each share, the entries of its places. */
export type EntrySteps = Steps<readonly (readonly Delivery[])[]>;

/**
 * Logs the entries of all shares in one group. Resolves when they are durable.
 * If `entries` throws, the partitions are broken: their positions have entries that the log will never have.
 */
export function commitInSteps(shares: readonly CommitShare[], entries: EntrySteps): Promise<unknown> {
  return new LongCommit(shares, entries).durable;
}

/** An object, so that a promise of it does not wait for the log. */
interface Appended {
  readonly durable: Promise<unknown>;
}

class LongCommit implements UnfinishedCommit {
  readonly durable: Promise<unknown>;
  readonly ended: Promise<unknown>;
  #end: (appended: Appended) => void = () => undefined;
  /** Undefined while a step runs, and after the last. */
  #steps: Steps<Appended> | undefined;

  constructor(shares: readonly CommitShare[], entries: EntrySteps) {
    const first = shares[0]?.sequencer;
    assert(first !== undefined, 'a commit changes a partition');
    const ended = new Promise<Appended>((resolve) => {
      this.#end = resolve;
    });
    this.ended = ended;
    this.durable = ended.then(({ durable }) => durable);
    const placed = shares.map(({ sequencer, places }) => ({
      sequencer,
      tail: sequencer.beginLong(this, places),
    }));
    this.#steps = commitSteps(placed, entries, first.options.history.log);
    void this.#runInTurns(first.options.scheduler.beginBlocking());
  }

  async #runInTurns(turn: () => Promise<void>): Promise<void> {
    do await turn();
    while (this.#runStep());
  }

  finish(): void {
    while (this.#runStep());
  }

  /** Returns whether another step follows. */
  #runStep(): boolean {
    const steps = this.#steps;
    if (steps === undefined) return false;
    this.#steps = undefined;
    const step = steps.next();
    if (step.done) this.#end(step.value);
    else this.#steps = steps;
    return !step.done;
  }
}

function* commitSteps(
  shares: readonly { readonly sequencer: Sequencer; readonly tail: Lsn }[],
  entries: EntrySteps,
  log: { atomically<T>(work: () => T): T },
): Steps<Appended> {
  try {
    const made = yield* entries;
    for (const [at, { sequencer, tail }] of shares.entries())
      yield* sequencer.applySteps(tail, made[at] ?? []);
    const append = () => shares.map(({ sequencer, tail }, at) => sequencer.endLong(tail, made[at] ?? []));
    return { durable: Promise.all(log.atomically(append)) };
  } catch (error) {
    return { durable: Promise.all(shares.map(({ sequencer }) => sequencer.failLong(error))) };
  }
}
