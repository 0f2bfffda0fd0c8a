/** The two operations by which the runner of `ModelWrites` reaches a shard, through all of its layers. */
import type { Steps } from '../../base/index.ts';
import type { ItemTransaction, Retried } from '../model-operations.ts';
import type { Contender } from './contention.ts';
import type { Attempt, Replayed, WriteScope } from './draft.ts';

/** What a shard runs for one attempt at a write. It cannot travel. */
export interface Work {
  readonly contender: Contender;
  /** `parts` has one member for each logical partition. Work that returns no steps never yields. */
  steps(parts: readonly ItemTransaction[]): Steps<void> | undefined;
  /** Its steps may take longer than an operation has. They are then `MISPLACED`, and a draft takes over. */
  readonly mayLeave?: boolean;
  /** Runs before the steps, and if they have yielded, again in the step that commits. */
  check?(): void;
  /** Runs in the step that commits, once the steps have succeeded. */
  beforeCommit?(): void;
}

/** For a scope with `others`, each result is a `JointResult`. */
export interface WriteAttempts {
  /** Runs the work on the items, and commits. @throws MISPLACED outside the shard's process; OVERTAKEN */
  attempt(scope: WriteScope, work: Work): Promise<Retried>;
  /** Commits a draft wherever its shard is decided. See `verdictOf` for what it throws. */
  replay(scope: WriteScope, attempt: Attempt): Promise<Replayed>;
}
