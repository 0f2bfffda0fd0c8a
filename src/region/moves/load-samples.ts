/**
 * The balancer's samples live in its memory, because every shard would log every sample in the account
 * directory. So a new balancer waits for three of its own. Load is counted in request units, and an operation
 * over several ranges of a shard counts for its first.
 */
import { type Directory, shardNumbers, type Weight, Weights } from '../../account/index.ts';
import type { PartitionLoad } from '../../engine/index.ts';
import type { Runtime } from '../../runtime/index.ts';

/** Undefined if the shard does not answer. */
export type AskLoads = (region: string, shard: number) => Promise<readonly PartitionLoad[] | undefined>;

/** The calls of one sample. */
interface Round {
  readonly due: (() => ReturnType<AskLoads>)[];
  readonly asked: ReturnType<AskLoads>[];
}

const SAMPLE_MS = 5_000;
/** A sample of a large account takes longer, so that the traffic hardly grows with the cluster. */
const CALLS_PER_TICK = 2;
const TICKS_MAX = 60;
const SAMPLES_KEPT = 3;

/** The latest loads and sizes of all partitions, gathered from every shard of every region. */
export class LoadSamples {
  readonly #runtime: Pick<Runtime, 'monotonicMs'>;
  readonly #account: Directory;
  readonly #ask: AskLoads;
  /** By container rid and partition id, which a move keeps. The newest sample last. */
  #samples: ReadonlyMap<string, Weight>[] = [];
  #begunMs: number;
  #round: Round | undefined;

  constructor(runtime: Pick<Runtime, 'monotonicMs'>, account: Directory, ask: AskLoads) {
    this.#runtime = runtime;
    this.#account = account;
    this.#ask = ask;
    this.#begunMs = runtime.monotonicMs();
  }

  /** Whether the samples cover enough time to tell a lasting load from a burst. */
  get isComplete(): boolean {
    return this.#samples.length === SAMPLES_KEPT;
  }

  /** A partition's rate is its median over the samples, so that one burst or pause does not count. */
  weights(): Weights {
    return new Weights(this.#account, (containerRid, partitionId) => {
      const all = this.#samples.map((sample) => sample.get(`${containerRid} ${partitionId}`));
      const middle = all.toSorted((a, b) => (a?.rate ?? 0) - (b?.rate ?? 0))[all.length >> 1];
      return { rate: 0, spreadRate: 0, ...middle, bytes: all.at(-1)?.bytes ?? 0 };
    });
  }

  /** Keeps only the newest sample, so that nothing moves or splits until two more have come. */
  discount(): void {
    this.#samples = this.#samples.slice(-1);
  }

  /** Call it once a second. Asks the next shards. */
  tick(): void {
    const { state } = this.#account;
    const shards = shardNumbers(state);
    if (shards.length < 2 || state.balancing === false) {
      this.#samples = [];
      this.#round = undefined;
      return;
    }
    const nowMs = this.#runtime.monotonicMs();
    if (this.#round === undefined && nowMs - this.#begunMs < SAMPLE_MS) return;
    if (this.#round === undefined) {
      this.#begunMs = nowMs;
      const due = state.regions.flatMap(({ name }) => shards.map((shard) => () => this.#ask(name, shard)));
      this.#round = { due, asked: [] };
    }
    const round = this.#round;
    const count = Math.max(CALLS_PER_TICK, Math.floor((round.due.length + round.asked.length) / TICKS_MAX));
    const asks = round.due.splice(0, count);
    for (const ask of asks) round.asked.push(ask());
    if (asks.length > 0 && round.due.length === 0) void this.#finish(round);
  }

  async #finish(round: Round): Promise<void> {
    const answers = await Promise.all(round.asked);
    if (this.#round !== round) return;
    this.#round = undefined;
    // A silent shard would look idle, and attract every move.
    if (answers.includes(undefined)) this.discount();
    else this.#samples = [...this.#samples, sumOf(answers.flatMap((one) => one ?? []))].slice(-SAMPLES_KEPT);
  }
}

/** Every region has the same items, and its own requests. */
function sumOf(loads: readonly PartitionLoad[]): Map<string, Weight> {
  const sums = new Map<string, Weight>();
  for (const load of loads) {
    const name = `${load.containerRid} ${load.partitionId}`;
    const { rate = 0, spreadRate = 0, bytes = 0 } = sums.get(name) ?? {};
    sums.set(name, {
      rate: rate + load.rate,
      spreadRate: spreadRate + load.spreadRate,
      bytes: Math.max(bytes, load.bytes),
    });
  }
  return sums;
}
