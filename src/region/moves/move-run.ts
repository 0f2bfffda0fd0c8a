/**
 * Moves a range from one shard (the *move source*) to another (the *move target*) while it serves. Every
 * region does that for its own copy, and reports to the account directory, which begins the next step when
 * all have:
 *
 * 1. `copying`: the target copies the source's checkpoints and log, and keeps following it.
 * 2. `sealing`: the source takes no more writes, and each region reports its last one. Together those are the
 *    *drain goal*.
 * 3. `draining`: the target copies until it has the goal. The directory then switches the range to it.
 *
 * Requests wait during the last two steps, so a move that stalls there is soon aborted.
 */
import {
  type Directory,
  lineagesOf,
  type MoveCommand,
  type MovePart,
  type MoveRecord,
  moveOf,
  partsOf,
  rangeIdOf,
} from '../../account/index.ts';
import { AssertionError, assert } from '../../base/index.ts';
import { VersionVector } from '../../causality/index.ts';
import type { EngineParts } from '../../engine/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import { sleep } from '../../runtime/index.ts';
import { StoreFailedError } from '../../store/index.ts';
import type { StorageContext } from '../storage/storage-options.ts';
import { type CopyRequest, type CopyResponse, PartitionCopy } from './partition-copy.ts';

/** The parts of an open shard that a move uses. */
export interface MoveContext extends StorageContext, Pick<EngineParts, 'growCopy' | 'retire' | 'attempts'> {
  readonly directory: Directory;
  /** Asks the source shard of this region; undefined if it does not answer. */
  readonly askSource: (
    move: MoveRecord,
    source: PartitionNumber,
    request: CopyRequest,
  ) => Promise<CopyResponse | undefined>;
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

/** The target's work on one partition of the range. */
interface Lane {
  readonly part: MovePart;
  readonly copy: PartitionCopy;
  hasHistory: boolean;
}

/** The work of the source or the target shard of one region in one move; see decision 170. */
export class MoveRun {
  readonly #context: MoveContext;
  readonly #move: MoveRecord;
  readonly #lanes: readonly Lane[];
  /** When the present round of copying began, or the earliest of a series of slow ones. */
  #behindSinceMs: number | undefined;
  /** Recent lengths of the source's logs, to see how soon all regions have as many writes. */
  #sample = { tails: [] as number[], atMs: Number.NEGATIVE_INFINITY };

  constructor(context: MoveContext, move: MoveRecord) {
    assert(move.from !== move.to, 'a move is between two shards');
    this.#context = context;
    this.#move = move;
    this.#lanes = partsOf(move).map((part) => {
      const copy = new PartitionCopy(context, part.copy.number, async (request) => {
        const response = await context.askSource(move, part.source, request);
        if (response !== undefined && this.#present !== undefined) return response;
        throw new DatabaseError('ServiceUnavailable', 'The source did not answer, or the move has ended.');
      });
      return { part, copy, hasHistory: false };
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
    if (!isTarget || isSwitched) return;
    for (const lane of this.#lanes) if (!isStopped()) await lane.copy.discard();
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
    if (move.step === 'copying') return;
    const isReported = move.step === 'draining' || move.ready.includes(origin);
    const sealedAt: VersionVector[] = [];
    for (const { source, goal } of partsOf(move)) {
      const partition = host.get(source);
      if (partition === undefined) return;
      const writes = partition.applied.vector.get(origin);
      if (isReported) assert(writes <= new VersionVector(goal).get(origin), 'a sealed source takes no write');
      else if (partition.vector.get(origin) !== writes) return;
      sealedAt.push(partition.vector);
    }
    if (!isReported) await this.#report(move, sealedAt);
  }

  /** An error while copying aborts the move; it does not take the target shard down. */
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
    for (const lane of this.#lanes) {
      if (!lane.hasHistory) await lane.copy.copyHistory();
      lane.hasHistory = true;
    }
    const sources = await this.#inEachLane(async ({ part, copy }) => {
      const source = await copy.copyEntries();
      if (this.#present !== undefined) await growCopy(move.containerRid, part.copy);
      return source;
    });
    if (runtime.monotonicMs() - startMs > ROUND_MS_MAX) return;
    this.#behindSinceMs = undefined;
    if (startMs - this.#sample.atMs > REPLICATION_MS_MAX)
      this.#sample = { tails: sources.map(({ tail }) => tail), atMs: startMs };
    const isDue = move.step === 'copying' && !move.ready.includes(origin);
    if (isDue && sources.every(({ stableWrites }, place) => stableWrites >= (this.#sample.tails[place] ?? 0)))
      await this.#report(move);
  }

  /** A complete copy is never appended to again: after the report the partition may open at any moment. */
  async #drain(move: MoveRecord): Promise<void> {
    const { directory, origin, growCopy } = this.#context;
    const origins = directory.state.regions.map((region) => region.origin);
    const areComplete = await this.#inEachLane(async ({ part, copy }, place) => {
      const goal = new VersionVector(partsOf(move)[place]?.goal);
      const partition = await growCopy(move.containerRid, part.copy);
      const isComplete = partition.vector.coversAll(goal);
      // All regions will have these writes when the copy serves. Unless that is recorded, BoundedStaleness
      // would count them all as lag.
      if (isComplete) partition.stored.horizon.hear({ vector: goal, origins });
      else await copy.copyEntries();
      return isComplete;
    });
    if (areComplete.includes(false) || move.ready.includes(origin)) return;
    const fences = await this.#lanes[0]?.copy.fences();
    if (fences !== undefined) this.#context.attempts.adopt(fences);
    await this.#report(move);
  }

  /** Works on all partitions at once. Rejects only when all have ended, so no copy has two writers. */
  async #inEachLane<R>(work: (lane: Lane, place: number) => Promise<R>): Promise<R[]> {
    const running = this.#lanes.map(work);
    await Promise.allSettled(running);
    return Promise.all(running);
  }

  async #report({ copy, step }: MoveRecord, vectors: readonly VersionVector[] = []): Promise<void> {
    const [sealedAt = [], ...othersSealedAt] = vectors.map((vector) => [...vector.entries()]);
    await this.#execute({
      kind: 'reportMove',
      copy: copy.number,
      step,
      origin: this.#context.origin,
      sealedAt,
      ...(othersSealedAt.length > 0 && { othersSealedAt }),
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
