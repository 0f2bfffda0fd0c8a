import { DatabaseError } from '../../errors/index.ts';
import { ENTRY_BYTES_MAX, type Log, type Lsn } from '../../log/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import { AccountView } from '../account-view.ts';
import { decide } from '../commands/apply-command.ts';
import type { Command, CommandResult } from '../commands/command.ts';
import type { AccountState } from '../state.ts';
import { type AccountChange, withChanges } from './account-change.ts';
import type { Directory } from './directory.ts';
import {
  DIRECTORY_PARTITION,
  encodeChange,
  encodeSnapshot,
  type RecoveredState,
  recoverState,
} from './directory-log.ts';

export interface EmbeddedDirectoryOptions {
  readonly runtime: Pick<Runtime, 'soon'> & Partial<Pick<Runtime, 'nowMs'>>;
  /** The directory is the only writer of partition 1 of this log. It does not close the log. */
  readonly log: Log;
  /**
   * The state of a new account. An account in the log is kept, and only gets the `tokenSecret` if it has
   * none.
   */
  readonly initial: AccountState;
  /**
   * The least bytes of changes between two snapshots. The changes must also be as large as the state, so that
   * snapshots never cost more than the changes. Tests use smaller values.
   */
  readonly snapshotBytesMin?: number;
  /** Throws to refuse a command before it is decided. */
  readonly admit?: (command: Command) => void;
  /** Adds to a command what only the deciding process knows. */
  readonly amend?: <C extends Command>(command: C) => C;
}

const SNAPSHOT_BYTES_MIN = 1024 * 1024;

/**
 * Opens the directory in the process that owns its log and decides all commands. Rejects with LogDamagedError
 * if the log cannot be read.
 */
export async function openEmbeddedDirectory(options: EmbeddedDirectoryOptions): Promise<Directory> {
  const { log, initial } = options;
  let recovered = await recoverState(log);
  if (recovered?.state.tokenSecret === undefined) {
    const state =
      recovered === undefined ? initial : { ...recovered.state, tokenSecret: initial.tokenSecret };
    const snapshot = encodeSnapshot(state);
    await log.append(DIRECTORY_PARTITION, log.tail(DIRECTORY_PARTITION), snapshot);
    recovered = { state, changeBytes: 0, snapshotBytes: sizeOf(snapshot) };
  }
  return new EmbeddedDirectory(options, recovered);
}

function sizeOf(entries: readonly Uint8Array[]): number {
  return entries.reduce((sum, entry) => sum + entry.length, 0);
}

/**
 * Decides each command at once, on top of all earlier ones even if they are not durable yet, so that many can
 * share one fsync. No result, not even a refusal, is shown before the changes that it depends on are durable.
 */
class EmbeddedDirectory extends AccountView implements Directory {
  readonly closed: Promise<unknown>;
  readonly #runtime: EmbeddedDirectoryOptions['runtime'];
  readonly #log: Log;
  readonly #admit: EmbeddedDirectoryOptions['admit'];
  readonly #amend: EmbeddedDirectoryOptions['amend'];
  readonly #snapshotBytesMin: number;
  /** The state with every accepted command. The visible `state` follows as they become durable. */
  readonly #head: AccountView;
  readonly #resolveClosed: (reason: unknown) => void;
  #tail: Lsn;
  #changeBytes: number;
  #snapshotBytes: number;
  #isSnapshotDue = false;
  #isClosed = false;
  /**
   * Resolves when all entries appended so far are durable and visible. After a failed append it always
   * rejects.
   */
  #durable: Promise<void> = Promise.resolve();

  constructor(options: EmbeddedDirectoryOptions, recovered: RecoveredState) {
    super(recovered.state);
    this.#runtime = options.runtime;
    this.#log = options.log;
    this.#admit = options.admit;
    this.#amend = options.amend;
    this.#snapshotBytesMin = options.snapshotBytesMin ?? SNAPSHOT_BYTES_MIN;
    this.#head = new AccountView(recovered.state);
    this.#tail = options.log.tail(DIRECTORY_PARTITION);
    this.#changeBytes = recovered.changeBytes;
    this.#snapshotBytes = recovered.snapshotBytes;
    let resolveClosed: (reason: unknown) => void = () => undefined;
    this.closed = new Promise((resolve) => {
      resolveClosed = resolve;
    });
    this.#resolveClosed = resolveClosed;
    void options.log.failed.then((reason) => this.#end(reason));
    this.#planSnapshot();
  }

  async execute<C extends Command>(command: C): Promise<CommandResult<C>> {
    this.#admit?.(command);
    if (this.#isClosed) throw new DatabaseError('ServiceUnavailable', 'The account directory is closed.');
    const decision = this.#decide(this.#amend?.(command) ?? command);
    await this.#durable;
    if ('refusal' in decision) throw decision.refusal;
    return decision.result;
  }

  #decide<C extends Command>(command: C): { result: CommandResult<C> } | { refusal: unknown } {
    const atMs = this.#runtime.nowMs?.();
    let decision: { change: AccountChange; result: CommandResult<C> };
    try {
      decision = decide(this.#head, command, atMs);
    } catch (refusal) {
      return { refusal };
    }
    const { result } = decision;
    const change = { ...decision.change, atMs };
    const entry = encodeChange(change);
    // Refuse it here, because a failed append closes the directory. A body can grow severalfold when encoded
    // again.
    if (entry.length > ENTRY_BYTES_MAX)
      return { refusal: new DatabaseError('RequestEntityTooLarge', 'Request size is too large') };
    const state = withChanges(this.#head.state, [change]);
    this.#head.moveTo(state, change);
    this.#append([entry], () => this.moveTo(state, change));
    this.#changeBytes += entry.length;
    this.#planSnapshot();
    return { result };
  }

  #append(entries: readonly Uint8Array[], then: () => void): void {
    const appended = this.#log.append(DIRECTORY_PARTITION, this.#tail, entries);
    this.#tail += entries.length;
    this.#durable = this.#inOrder(this.#durable, appended, then);
    this.#durable.catch((reason) => this.#end(reason));
  }

  async #inOrder(before: Promise<void>, appended: Promise<Lsn>, then: () => void): Promise<void> {
    try {
      await Promise.all([before, appended]);
    } catch (cause) {
      throw new DatabaseError('RequestTimeout', 'The account directory could not make the change durable.', {
        cause,
      });
    }
    then();
  }

  /** Schedules a snapshot if one is due. It is deferred, so that the current command does not wait for it. */
  #planSnapshot(): void {
    if (this.#isSnapshotDue || this.#changeBytes < Math.max(this.#snapshotBytesMin, this.#snapshotBytes))
      return;
    this.#isSnapshotDue = true;
    this.#runtime.soon(() => {
      this.#isSnapshotDue = false;
      if (!this.#isClosed) this.#snapshot();
    });
  }

  #snapshot(): void {
    const entries = encodeSnapshot(this.#head.state);
    const before = this.#tail;
    this.#append(entries, () => {
      // Space that is not freed now is freed by the next snapshot.
      if (before > 0) this.#log.trim(DIRECTORY_PARTITION, before).catch(() => undefined);
    });
    this.#snapshotBytes = sizeOf(entries);
    this.#changeBytes = 0;
  }

  #end(reason: unknown): void {
    this.#isClosed = true;
    this.#resolveClosed(reason);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    // The callers of the failed commands have already got the error.
    await this.#durable.catch(() => undefined);
    this.#end('the directory was closed');
  }
}
