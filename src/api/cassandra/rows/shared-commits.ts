/**
 * Lets writes that wait for the same partitions commit together. When another process leads the shard, each
 * commit to a contended row costs a round trip, and one commit for each write would let the queue time out.
 */

/** The most partitions in one shared commit, which bounds its work. A single write may have more. */
const PARTITIONS_MAX = 1000;

export interface SharedWrite {
  readonly partitions: readonly string[];
}

interface Waiting<W, R> {
  readonly write: W;
  resolve(result: Promise<R>): void;
}

interface Lane<W, R> {
  /** The partitions of each commit in progress. */
  readonly running: Set<ReadonlySet<string>>;
  readonly waiting: Waiting<W, R>[];
}

export class SharedCommits<W extends SharedWrite, R> {
  readonly #commit: (writes: readonly W[]) => Promise<R>[];
  readonly #lanes = new Map<string, Lane<W, R>>();

  /** `commit` commits several writes together, and returns one outcome for each. */
  constructor(commit: (writes: readonly W[]) => Promise<R>[]) {
    this.#commit = commit;
  }

  /**
   * `name` identifies a *commit lane*: a set of writes that may share a commit. A write starts at once,
   * unless a running commit of its lane has one of its partitions.
   */
  submit(name: string, write: W): Promise<R> {
    const lane = this.#lanes.get(name) ?? { running: new Set(), waiting: [] };
    this.#lanes.set(name, lane);
    const isBusy = [...lane.running].some((busy) => write.partitions.some((one) => busy.has(one)));
    return new Promise((resolve) => {
      if (isBusy) lane.waiting.push({ write, resolve });
      else void this.#run(name, lane, [{ write, resolve }]);
    });
  }

  async #run(name: string, lane: Lane<W, R>, members: readonly Waiting<W, R>[]): Promise<void> {
    const partitions = new Set(members.flatMap(({ write }) => write.partitions));
    lane.running.add(partitions);
    const outcomes = this.#commit(members.map(({ write }) => write));
    for (const [index, { resolve }] of members.entries()) resolve(outcomes[index] as Promise<R>);
    await Promise.allSettled(outcomes);
    lane.running.delete(partitions);
    while (lane.waiting.length > 0) void this.#run(name, lane, takeMembers(lane.waiting));
    if (lane.running.size === 0) this.#lanes.delete(name);
  }
}

function takeMembers<W extends SharedWrite, R>(waiting: Waiting<W, R>[]): Waiting<W, R>[] {
  let partitions = 0;
  const end = waiting.findIndex(({ write }, index) => {
    partitions += write.partitions.length;
    return index > 0 && partitions > PARTITIONS_MAX;
  });
  return waiting.splice(0, end < 0 ? waiting.length : end);
}
