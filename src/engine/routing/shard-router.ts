/**
 * Sends each operation to the process that leads its shard (a group of partitions with its own log).
 *
 * The shard follows from the request's key or range, and from this process's copy of the account's metadata.
 * That copy may be old, so a shard may answer with a redirect. A call that had no effect, as during a
 * failover, is repeated for most of the request's timeout. A write whose outcome is unknown is never
 * repeated.
 *
 * A transaction's callback cannot be sent to another process. It runs here on assumed item states, which the
 * shard checks before it commits: see `OptimisticTransaction`.
 */
import {
  type ContainerRecord,
  type Directory,
  deciderOf,
  demandWriteRole,
  formerRangesOf,
  isGone,
  movesOf,
  rangeIdOf,
  regionGone,
  shardOf,
  takesWrites,
} from '../../account/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { partitionKeyRange } from '../../resource/index.ts';
import { CooperativeScheduler, outlastReply, type Runtime, sleep } from '../../runtime/index.ts';
import { awaitRevision } from '../catalog/await-revision.ts';
import { ownerNotFound, rangeGone } from '../catalog/region-partitions.ts';
import type { ContainerPath, ResultHead } from '../messages.ts';
import type { ItemTransaction, PartitionScope } from '../model-operations.ts';
import { isReadOperation } from '../operations.ts';
import { Deadlines } from '../requests/deadlines.ts';
import { overloaded } from '../requests/overload.ts';
import type { UnservedRequests } from '../requests/unserved.ts';
import { ContendedItems } from './contended-items.ts';
import type { ShardLease } from './lease-gate.ts';
import { OptimisticTransaction } from './optimistic-transaction.ts';
import { redirectionOf } from './redirect.ts';
import type {
  Addressed,
  OperationName,
  ShardCall,
  ShardOperations,
  ShardOutcome,
  ShardTransport,
} from './shard-calls.ts';
import { hasLeft } from './shard-server.ts';
import { decodeError } from './wire-error.ts';

export interface ShardRouterOptions {
  readonly runtime: Runtime;
  readonly region: string;
  /** The whole account. */
  readonly directory: Directory;
  readonly transport: ShardTransport;
  readonly operationTimeoutMs: number;
  readonly lease?: Pick<ShardLease, 'extraMs'>;
  /** Counts the operations that no shard answered. */
  readonly unserved?: UnservedRequests | undefined;
}

type Result<N extends OperationName> = Awaited<ReturnType<ShardOperations[N]>>;
type Body = (transaction: ItemTransaction) => void;

/** A request waits for a leader, or repeats a transaction, during this share of its timeout. */
const RETRY_SHARE = 0.8;
const RETRY_MS = 50;
/** The router waits this much longer than the timeout, so that a live shard reports the timeout itself. */
const GRACE_MS = 1_000;
/** The operations that `unserved` does not count, because they are not requests for items. */
const METADATA: readonly OperationName[] = [
  'usage',
  'indexFigures',
  'replaceContainer',
  'proposeKeys',
  'renewKeys',
  'withdrawKeys',
  'pay',
  'forward',
  'positions',
  'reach',
];
/** These take as long as a container or a client's request is large. */
const UNTIMED: readonly OperationName[] = ['replaceContainer', 'proposeKeys', 'forward', 'reach'];
const CALLBACK_FAILED = new DatabaseError('BadRequest', 'The callback of a routed transaction threw.');

export class ShardRouter {
  /** Slices the callbacks that run outside their shard. */
  readonly scheduler: CooperativeScheduler;
  readonly #options: ShardRouterOptions;
  readonly #deadlines: Deadlines;
  readonly #contended = new ContendedItems();

  constructor(options: ShardRouterOptions) {
    this.#options = options;
    this.scheduler = new CooperativeScheduler(options.runtime);
    this.#deadlines = new Deadlines(
      options.runtime,
      options.operationTimeoutMs + GRACE_MS,
      options.lease?.extraMs,
    );
  }

  /**
   * @throws DatabaseError `RequestTimeout` for a write of unknown outcome, which is never sent twice.
   * `RegionGone` if this region has left before a shard took the call, so that the client turns to another.
   */
  async call<N extends OperationName>(name: N, ...all: Parameters<ShardOperations[N]>): Promise<Result<N>> {
    const { runtime, directory, region } = this.#options;
    const [request, ...rest] = all as [Addressed, ...unknown[]];
    const startMs = request.requestedAtMs ?? runtime.monotonicMs();
    for (;;) {
      const outcome = await this.#send({ name, request, rest }, startMs);
      if (outcome !== undefined) {
        // These results cover whatever the shard holds, so the caller must first learn of any finished move.
        const isOfShard = name === 'usage' || name === 'listConflicts' || name === 'awaitsCorrection';
        if (name === 'replaceContainer' || (isOfShard && movesOf(directory.state).length > 0))
          await awaitRevision(runtime, directory, outcome.revision);
        return outcome.result as Result<N>;
      }
      if (hasLeft(directory.state, region)) throw regionGone(region);
      if (this.#isLate(startMs)) {
        this.#countUnserved(name);
        throw new DatabaseError('ServiceUnavailable', 'No node serves the shard of this request now.');
      }
      await sleep(runtime, RETRY_MS);
    }
  }

  /** Runs the callback inside a shard that this process leads, and otherwise optimistically. */
  async transact(given: PartitionScope, body: Body): Promise<ResultHead> {
    const { runtime, transport } = this.#options;
    const startMs = given.requestedAtMs ?? runtime.monotonicMs();
    const scope = { ...given, requestedAtMs: startMs };
    const { region, shard } = this.#placeOf(scope);
    const head = transport.isLocal(region, shard)
      ? await this.#transactHere(scope, body, startMs)
      : undefined;
    const transaction = new OptimisticTransaction(this.scheduler);
    const attempt = () => {
      if (!this.#isLate(startMs)) return transaction.attempt(body, (one) => this.call('replay', scope, one));
      throw overloaded('contention', RETRY_MS);
    };
    return head ?? this.#contended.commit(scope, transaction, attempt);
  }

  async #transactHere(request: PartitionScope, body: Body, startMs: number): Promise<ResultHead | undefined> {
    let thrown: unknown;
    const guarded: Body = (transaction) => {
      try {
        body(transaction);
      } catch (error) {
        thrown = error;
        throw CALLBACK_FAILED;
      }
    };
    try {
      return (await this.#send({ name: 'transact', request, rest: [guarded] }, startMs))?.result as
        | ResultHead
        | undefined;
    } catch (error) {
      throw error instanceof DatabaseError && error.message === CALLBACK_FAILED.message ? thrown : error;
    }
  }

  /** Undefined if the call had no effect and is worth repeating. */
  async #send(
    { name, request, rest }: Pick<ShardCall, 'request' | 'rest'> & { readonly name: OperationName },
    startMs: number,
    redirectedTo?: number,
  ): Promise<Extract<ShardOutcome, { result: unknown }> | undefined> {
    const { runtime, directory, transport, region: here } = this.#options;
    const { region, shard } = this.#placeOf(request, redirectedTo);
    // A read region must not take writes just because its copy of the shard is offline.
    const { isForwardable = false } = request;
    if (region !== here && !isReadOperation(name))
      demandWriteRole(directory.state, deciderOf(directory.state, { region: here, isForwardable }).region);
    const elapsedMs = this.#elapsedMs(startMs);
    const call = { shard, name, request, rest, elapsedMs, revision: directory.state.revision };
    const outcome = await new Promise<ShardOutcome>((resolve) => {
      const onLate = (): void => {
        outlastReply(sending);
        resolve('unknown');
      };
      const deadline = UNTIMED.includes(name) ? undefined : this.#deadlines.begin(startMs, onLate);
      const sending = transport.send(region, call).then((answer) => {
        deadline?.end();
        resolve(answer);
      });
    });
    if (outcome === 'unknown' && !isReadOperation(name)) {
      this.#countUnserved(name);
      throw new DatabaseError(
        'RequestTimeout',
        `Shard ${shard} did not answer; whether a write took effect is unknown.`,
      );
    }
    if (typeof outcome === 'string') return undefined;
    if ('result' in outcome) return outcome;
    const other = redirectionOf(outcome.error);
    if (other !== undefined && request.shard !== undefined) {
      // The caller divided its work by an older placement, and has to divide it again.
      await sleep(runtime, RETRY_MS);
      throw rangeGone();
    }
    // A callback cannot follow a redirect; its optimistic run can. Two redirects mean a move in progress.
    if (other !== undefined)
      return name === 'transact' || redirectedTo !== undefined
        ? undefined
        : this.#send({ name, request, rest }, startMs, other);
    const { code } = outcome.error;
    const isFailingOver =
      code === 'RegionGone'
        ? !isGone(directory.state, here)
        : code === 'WriteForbidden' && takesWrites(directory.state, here);
    if (isFailingOver) return undefined;
    throw decodeError(outcome.error);
  }

  /** @throws DatabaseError `OwnerNotFound` */
  containerOf({ database, container }: ContainerPath): ContainerRecord {
    const record = this.#options.directory.findContainer(database, container);
    if (record === undefined) throw ownerNotFound();
    return record;
  }

  #placeOf(request: Addressed, named = request.shard): { readonly region: string; readonly shard: number } {
    const { directory, region } = this.#options;
    // The shard itself forwards the writes that have a home, so the question names no container.
    const shard = named ?? shardFor(this.containerOf(request.path), request);
    return { shard, region: deciderOf(directory.state, { region, shard }).region };
  }

  #countUnserved(name: OperationName): void {
    if (!METADATA.includes(name)) this.#options.unserved?.count(isReadOperation(name) ? 'read' : 'write');
  }

  #isLate(startMs: number): boolean {
    return this.#elapsedMs(startMs) >= this.#options.operationTimeoutMs * RETRY_SHARE;
  }

  /** How much of its timeout a request has used. */
  #elapsedMs(startMs: number): number {
    const { runtime, lease } = this.#options;
    return Math.max(0, runtime.monotonicMs() - startMs - (lease?.extraMs() ?? 0));
  }
}

/** The shard of a request's key or range. Without either it is the first, which redirects if it is wrong. */
export function shardFor(
  container: ContainerRecord,
  { partitionKey, rangeId, epkRange }: Omit<Addressed, 'path'>,
): number {
  const { shards, placements, partitions, definition } = container;
  const first = shards?.[0] ?? 0;
  if (placements === undefined && first === (shards?.at(-1) ?? 0)) return first;
  const key = partitionKey === undefined ? '' : partitionKeyRange(definition.partitionKey, partitionKey).min;
  const partition = partitions.find((one) =>
    rangeId === undefined
      ? key < one.range.max && (epkRange?.min ?? '') < one.range.max
      : rangeIdOf(one) === rangeId || formerRangesOf(one).includes(rangeId),
  );
  // The shard in which the container began may have been removed.
  const found = partition ?? partitions[0];
  return found === undefined ? first : shardOf(container, found);
}
