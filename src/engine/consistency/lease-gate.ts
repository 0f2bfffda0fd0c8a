/**
 * Decides which operations a shard's leader may run, given the state of its log's lease.
 *
 * A leader keeps its term and its clients while its log is away. Without the lease it may have been deposed,
 * so it runs only the reads that may be stale. The other operations wait, and have had no effect if they are
 * refused at last.
 */
import type { ConsistencyLevel, Directory } from '../../account/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { type Runtime, sleep } from '../../runtime/index.ts';
import type { Items } from '../items-interface.ts';
import type { RequestContext } from '../messages.ts';
import { defineItems, isReadOperation, operationOf } from '../operations.ts';

export interface ShardLease {
  /** Whether no other process can be leading the shard. */
  isHeld(): boolean;
  /** Whether the log is settling a write of unknown outcome. A further write could only share that fate. */
  isResuming(): boolean;
  /** What is added to every request's timeout now, because a planned switchover holds up a log. */
  readonly extraMs: () => number;
}

export interface LeaseGateOptions {
  readonly runtime: Runtime;
  readonly directory: Directory;
  readonly lease: ShardLease;
  readonly operationTimeoutMs: number;
}

/** An operation waits for this share of a request's timeout, as it does for a leader. */
const WAIT_SHARE = 0.8;
const POLL_MS = 50;
/** The reads that only answer a client. They have the account's level unless they name one. */
const CLIENT_READS: readonly string[] = ['read', 'query', 'list'];
/** An API also builds its writes on these, so they may be stale only if they say so. */
const SHARED_READS: readonly string[] = ['scan', 'readMany', 'snapshot'];

export class LeaseGate {
  readonly #options: LeaseGateOptions;

  constructor(options: LeaseGateOptions) {
    this.#options = options;
  }

  get isLeased(): boolean {
    return this.#options.lease.isHeld();
  }

  /** Whether the operation may run now. */
  admits(name: string, request: RequestContext): boolean {
    const { lease, directory } = this.#options;
    if (lease.isHeld()) return !lease.isResuming() || isReadOperation(name);
    return mayBeStale(name, request, directory.state.consistency.level);
  }

  /**
   * Runs the operation as soon as it is admitted.
   * @throws DatabaseError `ServiceUnavailable` if that takes most of a request's timeout.
   */
  pass<Q extends RequestContext, R>(
    name: string,
    request: Q,
    run: (request: Q) => R,
  ): R | Promise<Awaited<R>> {
    const { lease } = this.#options;
    return lease.isHeld() && !lease.isResuming() ? run(request) : this.#passLater(name, request, run);
  }

  /** Makes each operation `pass`. */
  around(inner: Items): Items {
    return defineItems((name) => {
      const operation = operationOf(inner, name);
      return (request, argument) => this.pass(name, request, (dated) => operation(dated, argument));
    });
  }

  /**
   * Whether an error is the shard's last word. A client drops its session token after
   * `ReadSessionNotAvailable`, though a successor may have that token's writes.
   */
  vouchesFor({ code }: DatabaseError, name: string): boolean {
    return code !== 'ReadSessionNotAvailable' || !isReadOperation(name) || this.isLeased;
  }

  async #passLater<Q extends RequestContext, R>(
    name: string,
    request: Q,
    run: (request: Q) => R,
  ): Promise<Awaited<R>> {
    const { runtime, lease, operationTimeoutMs } = this.#options;
    const sinceMs = runtime.monotonicMs();
    const waitedMs = () => runtime.monotonicMs() - sinceMs;
    while (!this.admits(name, request) && waitedMs() < operationTimeoutMs * WAIT_SHARE + lease.extraMs())
      await sleep(runtime, POLL_MS);
    // The wait leaves the operation its own time.
    const { requestedAtMs } = request;
    const dated =
      requestedAtMs === undefined ? request : { ...request, requestedAtMs: requestedAtMs + waitedMs() };
    try {
      if (this.admits(name, request)) return await run(dated);
    } catch (error) {
      if (!(error instanceof DatabaseError) || this.vouchesFor(error, name)) throw error;
    }
    throw new DatabaseError('ServiceUnavailable', 'The shard of this request cannot reach its log now.');
  }
}

/** Whether a read keeps the promise of its level even if a successor has taken writes. */
function mayBeStale(name: string, request: RequestContext, accountLevel: ConsistencyLevel): boolean {
  // An open snapshot does not change.
  if (name === 'snapshot' && 'read' in request) return true;
  const isForClient = CLIENT_READS.includes(name);
  if (!isForClient && !SHARED_READS.includes(name)) return false;
  const { consistency, sessionToken, isSerial, servedBy } = request;
  if (isSerial === true || servedBy !== undefined || ('transaction' in request && request.transaction))
    return false;
  const level = consistency ?? accountLevel;
  if (level === 'Session') return Boolean(sessionToken);
  return (level === 'Eventual' || level === 'ConsistentPrefix') && (isForClient || consistency !== undefined);
}
