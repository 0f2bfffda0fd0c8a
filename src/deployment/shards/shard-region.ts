/**
 * Connects one shard to the other shards of its account. Clients' operations are routed to the shard that
 * holds their data. Shards also make four calls of their own to each other:
 * - `copy` reads a partition that is moving to the caller;
 * - `shares` divides throughput that several shards spend;
 * - `parts` asks about a transaction across shards;
 * - `loads` collects the load of each partition, for balancing.
 */
import { type Directory, shardDirectory, shardOf } from '../../account/index.ts';
import {
  type ContainerUsage,
  createRoutedEngine,
  growingEngine,
  LeaseGate,
  type PartitionLoad,
  type ShardCall,
  type ShardLease,
  type ShardOutcome,
  ShardServer,
  type ShardTransport,
  SharedBudgets,
  type ShareReading,
  type ShareRequest,
} from '../../engine/index.ts';
import {
  BusyRanges,
  type CopyRequest,
  type CopyResponse,
  LocalRegion,
  type LocalRegionOptions,
  type MoveLinks,
  type PartsQuestion,
  type ShardLinks,
} from '../../region/index.ts';

export interface ShardRegionOptions extends LocalRegionOptions, Pick<MoveLinks, 'isServed'> {
  readonly shard: number;
  /** Whether an account with one shard may gain more while the region is open. */
  readonly mayGrow?: boolean;
  readonly transport: ShardTransport;
  readonly lease: ShardLease;
}

/**
 * One shard of a region: a LocalRegion that stores the shard's containers, and whose APIs reach those of all
 * shards. In an account that stays at one shard it is a plain LocalRegion.
 */
export class ShardRegion {
  readonly local: LocalRegion;
  /** The account as this shard sees it. */
  readonly directory: Directory;
  #server: ShardServer | undefined;

  constructor(options: ShardRegionOptions) {
    const directory = shardDirectory(options.directory, options.shard, options.mayGrow);
    const sharedBudgets = sharedBudgetsOf(options);
    const route: LocalRegionOptions['route'] = (region, onFault) => {
      const { runtime, engine } = region;
      const isServing = () => this.local.region === region && this.local.isServing;
      const gate = new LeaseGate({ ...options, runtime, directory });
      const copy = (_path: unknown, partition: number, request: CopyRequest) =>
        region.storage?.serveCopy(partition, request);
      const shares = (_path: unknown, request: ShareRequest) => sharedBudgets.serve(request);
      const parts = (_path: unknown, question: PartsQuestion) =>
        this.local.region === region && gate.isLeased ? region.answerParts(question) : undefined;
      const loads = () => region.takeLoads();
      this.#server = new ShardServer({
        copy,
        shares,
        loads,
        parts,
        runtime,
        directory,
        engine,
        isServing,
        gate,
        onFault,
      });
      const routed = createRoutedEngine({ ...options, runtime });
      return directory.state.shard === undefined
        ? growingEngine({ ...options, runtime }, engine, routed, gate)
        : routed;
    };
    this.directory = directory;
    this.local = new LocalRegion(
      directory === options.directory
        ? options
        : {
            ...options,
            directory,
            route,
            leads: (shard) => options.transport.isLocal(options.region, shard),
            moves: moveLinks(options),
            sharedBudgets,
            shardLinks: shardLinks(options),
            ...linksToShards(options),
          },
    );
  }

  serve(call: ShardCall): Promise<ShardOutcome> {
    return this.#server?.serve(call) ?? Promise.resolve('unreached');
  }

  /** Finishes the calls in flight. Later calls wait for the next leader. */
  async drain(): Promise<void> {
    await this.local.region?.drain();
    await this.#server?.drain();
  }
}

function sharedBudgetsOf({
  runtime,
  directory,
  transport,
  region,
  shard,
}: ShardRegionOptions): SharedBudgets {
  // A share needs no container, and no particular revision of the account.
  const call = {
    name: 'shares',
    request: { path: { database: '', container: '' } },
    elapsedMs: 0,
    revision: 0,
  } as const;
  return new SharedBudgets(runtime, {
    account: directory,
    shard,
    ask: async (other, request) =>
      resultOf(await transport.send(region, { ...call, shard: other, rest: [request] })) as
        | ShareReading[]
        | undefined,
  });
}

function shardLinks({ directory: account, transport }: ShardRegionOptions): ShardLinks {
  const request = { path: { database: '', container: '' } };
  const ask = async (region: string, shard: number, question: PartsQuestion): Promise<unknown> => {
    const call = { shard, name: 'parts', request, rest: [question], elapsedMs: 0, revision: 0 } as const;
    return resultOf(await transport.send(region, call));
  };
  return { account, ask: ask as ShardLinks['ask'] };
}

function resultOf(outcome: ShardOutcome): unknown {
  return typeof outcome === 'object' && 'result' in outcome ? outcome.result : undefined;
}

function moveLinks(options: ShardRegionOptions): MoveLinks {
  const { directory: account, transport, region, isServed, settings } = options;
  const ask = async (shard: number, name: ShardCall['name'], containerRid: string, ...rest: unknown[]) => {
    const { containers, revision } = account.state;
    const path = { database: containers[containerRid]?.databaseRid ?? '', container: containerRid };
    const outcome = await transport.send(region, {
      shard,
      name,
      request: { path },
      rest,
      elapsedMs: 0,
      revision,
    });
    return resultOf(outcome);
  };
  return {
    account,
    isServed,
    settings,
    busyRanges: new BusyRanges(options.runtime),
    async askLoads(other, shard) {
      const request = { path: { database: '', container: '' } };
      const call = { shard, name: 'loads', request, rest: [], elapsedMs: 0, revision: 0 } as const;
      return resultOf(await transport.send(other, call)) as PartitionLoad[] | undefined;
    },
    askSource: ({ containerRid, from }, source, request) =>
      ask(from, 'copy', containerRid, source, request) as Promise<CopyResponse | undefined>,
    async askBytes(container, { id, partitions }) {
      const usage = await ask(shardOf(container, partitions[0]), 'usage', container.rid, id);
      return (usage as ContainerUsage | undefined)?.itemBytes;
    },
  };
}

function linksToShards(
  options: ShardRegionOptions,
): Pick<LocalRegionOptions, 'otherShards' | 'accountEngine'> {
  const accountEngine = createRoutedEngine(options);
  return { otherShards: accountEngine.items, accountEngine };
}
