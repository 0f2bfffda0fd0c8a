import { type Directory, shardDirectory } from '../../account/index.ts';
import {
  createRoutedEngine,
  type ShardCall,
  type ShardOutcome,
  ShardServer,
  type ShardTransport,
} from '../../engine/index.ts';
import { LocalRegion, type LocalRegionOptions } from '../region/local-region.ts';

export interface ShardRegionOptions extends LocalRegionOptions {
  readonly shard: number;
  readonly transport: ShardTransport;
  /** Whether no other process can be leading the shard. */
  readonly holdsLease: () => boolean;
}

/**
 * One shard of a region: a LocalRegion that stores the shard's containers, and whose APIs reach those of all
 * shards. In an account with one shard it is a plain LocalRegion.
 */
export class ShardRegion {
  readonly local: LocalRegion;
  /** The account as this shard sees it. */
  readonly directory: Directory;
  #server: ShardServer | undefined;

  constructor(options: ShardRegionOptions) {
    const directory = shardDirectory(options.directory, options.shard);
    const route: LocalRegionOptions['route'] = (region, onFault) => {
      const { runtime, engine } = region;
      const isServing = () => this.local.region === region && this.local.isServing && options.holdsLease();
      this.#server = new ShardServer({ runtime, directory, engine, isServing, onFault });
      return createRoutedEngine({ ...options, runtime });
    };
    this.directory = directory;
    this.local = new LocalRegion(
      directory === options.directory
        ? options
        : { ...options, directory, route, otherShards: createRoutedEngine(options).items },
    );
  }

  serve(call: ShardCall): Promise<ShardOutcome> {
    return this.#server?.serve(call) ?? Promise.resolve('unreached');
  }

  /** Finishes the calls in flight, then flushes and closes. Later calls wait for the next leader. */
  async close(): Promise<void> {
    await this.#server?.drain();
    await this.local.close();
  }
}
