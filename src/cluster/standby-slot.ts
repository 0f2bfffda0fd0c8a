/**
 * A node's standby of one shard, if it runs one, and the store that the standby leaves when the node takes
 * the lead.
 */
import type { Store } from '../store/index.ts';
import type { ShardOptions } from './shard-options.ts';
import { Standby } from './standby.ts';

export class StandbySlot {
  readonly #options: ShardOptions;
  #standby: Standby | undefined;
  /** The standby's store, until the region takes it. */
  #warmStore: Store | undefined;

  constructor(options: ShardOptions) {
    this.#options = options;
  }

  get isRunning(): boolean {
    return this.#standby !== undefined;
  }

  get isWarm(): boolean {
    return this.#standby?.isWarm === true;
  }

  /** Starts a standby, unless one runs or the log cannot be followed. */
  start(): void {
    this.#standby ??= this.#create();
  }

  /** Stops the standby, and keeps its store for `takeStore`. */
  async handOver(): Promise<void> {
    this.#warmStore = await this.#standby?.stop();
    this.#standby = undefined;
  }

  takeStore(): Store | undefined {
    const store = this.#warmStore;
    this.#warmStore = undefined;
    return store;
  }

  async close(): Promise<void> {
    const standby = this.#standby;
    this.#standby = undefined;
    await (await standby?.stop())?.close();
  }

  #create(): Standby | undefined {
    const { shared, number, origin, root, home, peers, openStore, memory } = this.#options;
    if (home.follow === undefined) return undefined;
    return new Standby({
      ...shared,
      shard: number,
      origin,
      follow: home.follow,
      memory,
      openStore: () => openStore(`${root}/store`, memory.store),
      leaderHorizons: async () => {
        const leader = home.leader();
        return leader === undefined ? [] : peers.call(leader, 'horizons', number);
      },
      holdLog: async (applied) => {
        const leader = home.leader();
        const call = { shard: number, standby: this.#options.address, applied };
        if (leader !== undefined) await peers.call(leader, 'holdLog', call);
      },
    });
  }
}
