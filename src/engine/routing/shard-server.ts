/**
 * The receiving end of the calls that a router sends to one shard (a group of partitions with its own log).
 *
 * A call names the revision of the account's metadata by which it was routed, and the shard briefly waits for
 * that revision. Besides a result or an error, there are two outcomes. `unreached` means that the call had no
 * effect, so the router sends it again. `unknown` means that it may have had one.
 *
 * While a partition moves to another shard, it is *sealed* for a moment: it takes no requests. A call that
 * this refuses becomes `unreached`, so the client notices only a delay.
 */

import {
  type AccountState,
  type Directory,
  findRegion,
  isGone,
  movesOf,
  sealingMove,
} from '../../account/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { type Runtime, waitUntil } from '../../runtime/index.ts';
import { awaitRevision } from '../catalog/await-revision.ts';
import type { LeaseGate } from '../consistency/lease-gate.ts';
import type { Engine } from '../engine.ts';
import { resultToSend } from '../requests/message-size.ts';
import { overloaded } from '../requests/overload.ts';
import { redirectionOf } from '../requests/redirect.ts';
import { encodeError } from '../requests/wire-error.ts';
import { type ShardCall, type ShardOperations, type ShardOutcome, shardOperations } from './shard-calls.ts';

export interface ShardServerOptions {
  readonly runtime: Runtime;
  /** The shard's own view of the account, and its engine. */
  readonly directory: Directory;
  readonly engine: Engine;
  /** These answer the calls of the same names. */
  readonly copy: (request: ShardCall['request'], ...rest: never[]) => unknown;
  readonly shares: ShardServerOptions['copy'];
  readonly loads: ShardServerOptions['copy'];
  /** Is called also while the shard serves no clients, because replication and recovery depend on it. */
  readonly parts: ShardServerOptions['copy'];
  /** Whether the engine is open and admitted. */
  readonly isServing: () => boolean;
  readonly gate: LeaseGate;
  readonly onFault: (error: unknown) => void;
}

const DRAIN_MS = 3_000;
const DRAIN_POLL_MS = 2;
const SEALED_WAIT_MS = 500;
const SEALED_POLL_MS = 10;

/** Answers the calls that are routed to one shard. */
export class ShardServer {
  readonly #options: ShardServerOptions;
  readonly #operations: ShardOperations & Pick<ShardServerOptions, 'copy' | 'shares' | 'loads' | 'parts'>;
  /** A shard that cannot reach the directory waits only once for each revision. */
  #awaitedRevision = 0;
  #running = 0;
  #isDraining = false;

  constructor(options: ShardServerOptions) {
    this.#options = options;
    const { engine, copy, shares, loads, parts } = options;
    this.#operations = { ...shardOperations(engine), copy, shares, loads, parts };
  }

  /** Never rejects. */
  async serve(call: ShardCall): Promise<ShardOutcome> {
    const { runtime, directory, isServing, gate, onFault } = this.#options;
    const requestedAtMs = runtime.monotonicMs() - call.elapsedMs;
    if (call.revision > Math.max(directory.state.revision, this.#awaitedRevision)) {
      await awaitRevision(runtime, directory, call.revision);
      this.#awaitedRevision = Math.max(this.#awaitedRevision, call.revision);
    }
    if (!this.#accepts(call)) return 'unreached';
    const operation = this.#operations[call.name] as (...all: unknown[]) => unknown;
    const before = directory.state;
    this.#running++;
    try {
      const result = await operation({ ...call.request, requestedAtMs }, ...call.rest);
      return { result: resultToSend(call.request, result), revision: directory.state.revision };
    } catch (error) {
      if (error instanceof DatabaseError && this.#hasMetMove(error, before)) {
        // While a prepare waited, the other shards' parts would hold back commits that the move needs.
        if (call.name === 'prepareTransaction')
          return { error: encodeError(overloaded('contention', SEALED_POLL_MS)) };
        await this.#awaitUnsealed();
        return 'unreached';
      }
      if (error instanceof DatabaseError) {
        const isFinal =
          error.kind.status < 500 ? gate.vouchesFor(error, call.name) : isServing() && gate.isLeased;
        return isFinal ? { error: encodeError(error) } : 'unknown';
      }
      onFault(error);
      return 'unknown';
    } finally {
      this.#running--;
    }
  }

  /** Whether a move may have caused the refusal. The range still exists then, so clients get no 410. */
  #hasMetMove(error: DatabaseError, before: AccountState): boolean {
    const { state } = this.#options.directory;
    if (state.move === undefined) return false;
    if (error.code !== 'PartitionKeyRangeGone') return redirectionOf(encodeError(error)) === state.shard;
    return state.revision !== before.revision || movesOf(state).some(({ step }) => step !== 'copying');
  }

  /** Every refused attempt counts in the metrics, so a call waits here before it is sent again. */
  async #awaitUnsealed(): Promise<void> {
    const { runtime, directory } = this.#options;
    const isUnsealed = () => sealingMove(directory.state) === undefined;
    await waitUntil(runtime, isUnsealed, { pollMs: SEALED_POLL_MS, timeoutMs: SEALED_WAIT_MS });
  }

  /** Takes no more calls, and waits briefly for those in flight. */
  async drain(): Promise<void> {
    const { runtime } = this.#options;
    this.#isDraining = true;
    await waitUntil(runtime, () => this.#running === 0, { pollMs: DRAIN_POLL_MS, timeoutMs: DRAIN_MS });
  }

  #accepts({ name, request, revision }: ShardCall): boolean {
    const { directory, engine, isServing, gate } = this.#options;
    const { path } = request;
    if (name === 'parts') return !this.#isDraining;
    if (this.#isDraining || !isServing() || hasLeft(directory.state, engine.region)) return false;
    if (!gate.admits(name, request)) return false;
    return (
      directory.state.revision >= revision ||
      directory.findContainer(path.database, path.container) !== undefined
    );
  }
}

/**
 * Whether the region's shards take no more calls. A write region that is being removed still completes the
 * requests that it has begun as a home.
 */
export function hasLeft(state: AccountState, region: string): boolean {
  return (
    isGone(state, region) && !(state.multipleWriteRegions && findRegion(state, region)?.phase === 'leaving')
  );
}
