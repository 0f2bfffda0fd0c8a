/**
 * Sends each operation to the process that leads its shard (a group of partitions with its own log).
 *
 * The shard follows from the request's key or range, and from this process's copy of the account's metadata.
 * That copy may be old, so a shard may answer with a redirect. A call that had no effect, as during a
 * failover, is repeated for most of the request's timeout. A write whose outcome is unknown is never
 * repeated.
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
import { outlastReply, type Runtime, sleep } from '../../runtime/index.ts';
import { awaitRevision } from '../catalog/await-revision.ts';
import { ownerNotFound, rangeGone } from '../catalog/region-partitions.ts';
import type { ShardLease } from '../consistency/lease-gate.ts';
import type { ContainerPath } from '../messages.ts';
import type { PartitionScope, Retried } from '../model-operations.ts';
import { isReadOperation } from '../operations.ts';
import { Deadlines } from '../requests/deadlines.ts';
import { redirectionOf } from '../requests/redirect.ts';
import { MISPLACED } from '../requests/uncommitted.ts';
import { decodeError } from '../requests/wire-error.ts';
import type { Work } from '../writes/write-interfaces.ts';
import type {
  Addressed,
  OperationName,
  ShardCall,
  ShardOperations,
  ShardOutcome,
  ShardTransport,
} from './shard-calls.ts';
import { hasLeft } from './shard-server.ts';

export interface ShardRouterOptions {
  readonly runtime: Runtime;
  readonly region: string;
  /** The whole account. */
  readonly directory: Directory;
  readonly transport: ShardTransport;
  readonly operationTimeoutMs: number;
  readonly lease?: Pick<ShardLease, 'extraMs'>;
}

type Result<N extends OperationName> = Awaited<ReturnType<ShardOperations[N]>>;

/** A request waits for a leader during this share of its timeout. */
const RETRY_SHARE = 0.8;
const RETRY_MS = 50;
/** The router waits this much longer than the timeout, so that a live shard reports the timeout itself. */
const GRACE_MS = 1_000;
/** These take as long as a container or a client's request is large. */
const UNTIMED: readonly OperationName[] = ['replaceContainer', 'proposeKeys', 'forward', 'reach'];

export class ShardRouter {
  readonly #options: ShardRouterOptions;
  readonly #deadlines: Deadlines;

  constructor(options: ShardRouterOptions) {
    this.#options = options;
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
        throw new DatabaseError('ServiceUnavailable', 'No node serves the shard of this request now.');
      }
      await sleep(runtime, RETRY_MS);
    }
  }

  /** @throws MISPLACED unless a shard of this process takes the work, which cannot travel. */
  async attempt(scope: PartitionScope, work: Work): Promise<Retried> {
    const { runtime, transport } = this.#options;
    const { region, shard } = this.#placeOf(scope);
    if (!transport.isLocal(region, shard)) throw MISPLACED;
    const startMs = scope.requestedAtMs ?? runtime.monotonicMs();
    const outcome = await this.#send({ name: 'attempt', request: scope, rest: [work] }, startMs);
    if (outcome === undefined) throw MISPLACED;
    return outcome.result as Retried;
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
    // Work cannot follow a redirect; its draft can. Two redirects mean a move in progress.
    if (other !== undefined)
      return name === 'attempt' || redirectedTo !== undefined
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
