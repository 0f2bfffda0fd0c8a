import type { Command } from '../../account/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { type Disk, type Runtime, retryWhenFull, sleep } from '../../runtime/index.ts';

const RETRY_MS = 250;
/** The disk counts as full for this long after a failed write. */
const FULL_MS = 4 * RETRY_MS;

/** The commands by which clients add to the account. */
const GROWING: ReadonlySet<Command['kind']> = new Set([
  'createDatabase',
  'replaceDatabase',
  'createContainer',
  'replaceContainer',
  'renameContainer',
  'createScript',
  'replaceScript',
  'replaceOffer',
  'putAccess',
]);

/**
 * Lets the account's log outlast a full disk. The log allocates its next segment when the current one is half
 * full. If that fails, the other half is kept for deletions, failovers and quorum changes.
 */
export class AccountSpace {
  /** For the account's log. */
  readonly disk: Disk;
  /** False while the server starts or stops: a write then fails instead of waiting for room. */
  waitsForRoom = false;
  readonly #runtime: Runtime;
  #fullUntilMs = 0;

  constructor(runtime: Runtime, disk: Disk) {
    this.#runtime = runtime;
    this.disk = retryWhenFull(disk, () => {
      this.#fullUntilMs = runtime.monotonicMs() + FULL_MS;
      return this.waitsForRoom ? sleep(runtime, RETRY_MS) : undefined;
    });
  }

  /** @throws DatabaseError `ServiceUnavailable` for a command that adds to the account on a full disk. */
  readonly admit = ({ kind }: Command): void => {
    if (!GROWING.has(kind) || this.#runtime.monotonicMs() >= this.#fullUntilMs) return;
    throw new DatabaseError(
      'ServiceUnavailable',
      'The disk of the account is full. Resources can be created and replaced again when there is room.',
    );
  };
}
