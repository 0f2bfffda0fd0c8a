import {
  type Directory,
  lineagesOf,
  type MoveCommand,
  type MoveRecord,
  moveOf,
  rangeIdOf,
} from '../../account/index.ts';
import { AssertionError, assert } from '../../base/index.ts';
import { VersionVector } from '../../causality/index.ts';
import type { EngineParts } from '../../engine/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { sleep } from '../../runtime/index.ts';
import { StoreFailedError } from '../../store/index.ts';
import type { StorageContext } from '../storage/storage-options.ts';
import { type CopyRequest, type CopyResponse, PartitionCopy } from './partition-copy.ts';

/** The parts of an open shard that a move uses. */
export interface MoveContext extends StorageContext, Pick<EngineParts, 'growCopy' | 'retire' | 'attempts'> {
  readonly directory: Directory;
  /** Asks the source shard of this region; undefined if it does not answer. */
  readonly askSource: (move: MoveRecord, request: CopyRequest) => Promise<CopyResponse | undefined>;
  readonly onFailed: (reason: unknown) => void;
}

const POLL_MS = 20;
const RETRY_MS = 100;
const HEARTBEAT_MS = 10_000;
/** A copy that has not caught up after this long never will, and it keeps the source from trimming. */
const COPY_MS_MAX = 12 * 3_600_000;
/** A move is aborted when no region has reported or sent a heartbeat for this long. */
const SILENCE_MS = 30_000;
/** Requests wait while the partition is sealed, by default for up to 4 s. */
const SEALED_MS_MAX = 3_000;
/** Sealing begins only when a round of copying, and replication between the regions, take less than this. */
const ROUND_MS_MAX = 500;
const REPLICATION_MS_MAX = 2_500;

/** The work of the source or the target shard of one region in one move; see decision 170. */
export class MoveRun {
  readonly #context: MoveContext;
  readonly #move: MoveRecord;
  readonly #copy: PartitionCopy;
  #hasHistory = false;
  /** When the present round of copying began, or the earliest of a series of slow ones. */
  #behindSinceMs: number | undefined;
  /** A recent length of the source's log, to see how soon all regions have as many writes. */
  #sample = { tail: 0, atMs: Number.NEGATIVE_INFINITY };

  constructor(context: MoveContext, move: MoveRecord) {
    assert(move.from !== move.to, 'a move is between two shards');
    this.#context = context;
    this.#move = move;
    this.#copy = new PartitionCopy(context, move.copy.number, async (request) => {
      const response = await context.askSource(move, request);
      if (response !== undefined && this.#present !== undefined) return response;
      throw new DatabaseError('ServiceUnavailable', 'The source did not answer, or the move has ended.');
    });
  }

  /** Resolves when the move has ended, or the shard has stopped. */
  async run(): Promise<void> {
    const { directory, isStopped } = this.#context;
    const { containerRid, copy, to } = this.#move;
    const isTarget = directory.state.shard === to;
    await Promise.all([
      this.#watch(),
      this.#repeat((move) => (isTarget ? this.#pull(move) : this.#seal(move))),
    ]);
    const container = directory.state.containers[containerRid];
    const isSwitched = container?.partitions.flatMap(lineagesOf).flat().includes(copy.number);
    if (isTarget && !isSwitched && !isStopped()) await this.#copy.discard();
  }

  /** The move's record; undefined once there is nothing more to do. */
  get #present(): MoveRecord | undefined {
    const move = moveOf(this.#context.directory.state);
    return move?.copy.number === this.#move.copy.number && !this.#context.isStopped() ? move : undefined;
  }

  async #repeat(work: (move: MoveRecord) => Promise<void>): Promise<void> {
    const { runtime } = this.#context;
    for (let move = this.#present; move !== undefined; move = this.#present) {
      await work(move);
      if (this.#present === move) await sleep(runtime, POLL_MS);
    }
  }

  /** Sends the target's heartbeats, and aborts a move that stalls. */
  #watch(): Promise<void> {
    const { runtime, origin } = this.#context;
    let last = { move: this.#move, atMs: runtime.monotonicMs() };
    return this.#repeat(async (move) => {
      const nowMs = runtime.monotonicMs();
      // One timeout covers both steps in which requests wait.
      if (move !== last.move && last.move.step === 'copying') last = { move, atMs: nowMs };
      const waitedMs = nowMs - last.atMs;
      const behindMs = nowMs - (this.#behindSinceMs ?? nowMs);
      const isBusy = behindMs > ROUND_MS_MAX && behindMs < COPY_MS_MAX && !move.ready.includes(origin);
      if (waitedMs > (move.step === 'copying' ? SILENCE_MS : SEALED_MS_MAX))
        await this.#abort(`not every region finished ${move.step} in time`);
      else if (isBusy && waitedMs > HEARTBEAT_MS)
        await this.#execute({ kind: 'extendMove', copy: move.copy.number });
    });
  }

  /** The account's state already keeps this region from writing, so only writes in flight remain. */
  async #seal(move: MoveRecord): Promise<void> {
    const { host, origin } = this.#context;
    const partition = host.get(move.source);
    if (move.step === 'copying' || partition === undefined) return;
    const { vector, applied } = partition;
    const writes = applied.vector.get(origin);
    if (move.step === 'draining' || move.ready.includes(origin))
      assert(writes <= new VersionVector(move.goal).get(origin), 'a sealed source takes no write');
    else if (vector.get(origin) === writes) await this.#report(move, vector);
  }

  /** Trouble with the copy costs the move, and not the target shard. */
  async #pull(move: MoveRecord): Promise<void> {
    try {
      await (move.step === 'draining' ? this.#drain(move) : this.#follow(move));
    } catch (error) {
      this.#behindSinceMs = undefined;
      if (error instanceof DatabaseError) await sleep(this.#context.runtime, RETRY_MS);
      else if (error instanceof StoreFailedError || error instanceof AssertionError) throw error;
      else await this.#abort(String(error));
    }
  }

  async #follow(move: MoveRecord): Promise<void> {
    const { runtime, origin, growCopy } = this.#context;
    const startMs = runtime.monotonicMs();
    this.#behindSinceMs ??= startMs;
    if (!this.#hasHistory) await this.#copy.copyHistory();
    this.#hasHistory = true;
    const { tail, stableWrites } = await this.#copy.copyEntries();
    if (this.#present !== undefined) await growCopy(move);
    if (runtime.monotonicMs() - startMs > ROUND_MS_MAX) return;
    this.#behindSinceMs = undefined;
    if (startMs - this.#sample.atMs > REPLICATION_MS_MAX) this.#sample = { tail, atMs: startMs };
    const isDue = move.step === 'copying' && !move.ready.includes(origin);
    if (isDue && stableWrites >= this.#sample.tail) await this.#report(move);
  }

  /** A complete copy is never appended to again: after the report the partition may open at any moment. */
  async #drain(move: MoveRecord): Promise<void> {
    const { directory, origin, growCopy } = this.#context;
    const goal = new VersionVector(move.goal);
    const partition = await growCopy(move);
    if (!partition.vector.coversAll(goal)) {
      await this.#copy.copyEntries();
      return;
    }
    // True by the time the copy serves. BoundedStaleness would otherwise count all earlier writes as lag.
    partition.horizon.hear({ vector: goal, origins: directory.state.regions.map((region) => region.origin) });
    if (move.ready.includes(origin)) return;
    const fences = await this.#copy.fences();
    if (fences !== undefined) this.#context.attempts.adopt(fences);
    await this.#report(move);
  }

  async #report({ copy, step }: MoveRecord, sealedAt?: VersionVector): Promise<void> {
    const { origin } = this.#context;
    await this.#execute({
      kind: 'reportMove',
      copy: copy.number,
      step,
      origin,
      sealedAt: [...(sealedAt?.entries() ?? [])],
    });
  }

  async #abort(reason: string): Promise<void> {
    const { copy, containerRid, to } = this.#move;
    if (await this.#execute({ kind: 'abortMove', copy: copy.number }))
      this.#context.warn(
        `aborted the move of range ${rangeIdOf(copy)} of ${containerRid} to shard ${to}: ${reason}`,
      );
  }

  /** False after a refusal or an unknown outcome: the next round sees whether the command is still due. */
  async #execute(command: MoveCommand): Promise<boolean> {
    if (this.#present === undefined) return false;
    try {
      await this.#context.directory.execute(command);
      return true;
    } catch (error) {
      if (!(error instanceof DatabaseError)) throw error;
      await sleep(this.#context.runtime, RETRY_MS);
      return false;
    }
  }
}
