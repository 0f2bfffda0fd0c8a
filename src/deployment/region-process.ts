/**
 * The life of one region's process under `--isolation process`: it takes its orders over the control channel
 * and the account over the directory channel, and ends when its parent is gone.
 */

import { connectDirectory } from '../account/index.ts';
import { directMode } from '../api/sql/index.ts';
import { assert, type Logger } from '../base/index.ts';
import { type ShardCall, type ShardOutcome, UnservedRequests } from '../engine/index.ts';
import { type LocalRegion, type RegionAddresses, regionDamage } from '../region/index.ts';
import { LinkConditions } from '../replication/index.ts';
import {
  answerCalls,
  createAdjustableClocks,
  createNodeDisk,
  createNodeRuntime,
  createTcpNetwork,
  type HttpListener,
  listenHttp,
  type Network,
  onParentGone,
  readFirstInputLine,
  unproxied,
} from '../runtime/index.ts';
import { createScriptPool } from '../script/index.ts';
import { type ApiListeners, behindGlobalPorts, listenApis } from './api-listeners.ts';
import type {
  ControlRequest,
  ControlResult,
  PortFailure,
  RegionLocation,
  RegionProcessConfig,
} from './control.ts';
import { endpointsFor } from './endpoints.ts';
import { latencyOf } from './latency.ts';
import { BODY_BYTES_MAX } from './limits.ts';
import { createLogger } from './logging.ts';
import { ShardRegion } from './shards/shard-region.ts';
import { type ShardLink, shardLink } from './shards/worker.ts';
import { Workers } from './shards/workers.ts';

export async function runRegionProcess(): Promise<void> {
  // Signals of the terminal reach the whole group; the parent tells us when to stop.
  process.on('SIGINT', () => undefined);
  process.on('SIGTERM', () => undefined);
  const processConfig = JSON.parse(await readFirstInputLine()) as RegionProcessConfig;
  onParentGone(() => process.exit(0));
  const child = new RegionProcess(processConfig);
  await child.begin();
}

class RegionProcess {
  readonly #processConfig: RegionProcessConfig;
  readonly #clocks = createAdjustableClocks(createNodeRuntime());
  readonly #runtime = this.#clocks.runtime;
  readonly #tcp: Network;
  readonly #unserved = new UnservedRequests();
  readonly #links: LinkConditions;
  #places: readonly RegionLocation[] = [];
  readonly #logger: Logger;
  readonly #workers: Workers | undefined;
  #shard: ShardRegion | undefined;
  /** A worker's link to the region's first process, which reaches all shards. */
  #firstProcess: ShardLink | undefined;
  #listener: HttpListener | undefined;
  #globalListeners: ApiListeners | undefined;
  #apiListeners: ApiListeners | undefined;

  constructor(processConfig: RegionProcessConfig) {
    this.#processConfig = processConfig;
    this.#tcp = createTcpNetwork(processConfig.networkSecret);
    this.#links = new LinkConditions({ runtime: this.#runtime, latencyMs: latencyOf(processConfig.latency) });
    this.#logger = createLogger(processConfig.logging, (line) => process.stderr.write(`${line}\n`));
    if (processConfig.shards === 1 || processConfig.shard !== undefined) return;
    this.#workers = new Workers(
      {
        runtime: this.#runtime,
        network: this.#tcp,
        logger: this.#logger,
        config: processConfig,
        onFatal: this.#fail,
        route: this.#route,
      },
      (request) => this.#answer(request),
    );
  }

  get #region(): LocalRegion | undefined {
    return this.#shard?.local;
  }

  readonly #fail = (reason: unknown): void => {
    const { region } = this.#processConfig;
    this.#logger.error(`region ${region} stops: ${describe(reason)}`, { region });
    process.exit(1);
  };

  readonly #route = (call: ShardCall): Promise<ShardOutcome> => {
    const isOwn = call.shard === (this.#processConfig.shard ?? 0);
    const outcome = isOwn
      ? this.#shard?.serve(call)
      : (this.#workers?.serve(call) ?? this.#firstProcess?.call(call));
    return outcome ?? Promise.resolve('unreached');
  };

  async begin(): Promise<void> {
    const { callsAddress } = this.#processConfig;
    if (callsAddress !== undefined)
      this.#firstProcess = shardLink(this.#runtime, await this.#tcp.connect(callsAddress), this.#route);
    const control = await this.#tcp.connect(this.#processConfig.controlAddress);
    const answer = (request: ControlRequest) => this.#workers?.answer(request) ?? this.#answer(request);
    answerCalls(
      control,
      (question) =>
        answer(question as ControlRequest).catch((error: unknown): ControlResult => {
          const damage = regionDamage(this.#processConfig.region, error);
          if (damage !== undefined) return { kind: 'damaged', finding: damage.finding };
          return { kind: 'failed', message: describe(error), cause: portFailure(error) };
        }),
      () => process.exit(0),
    );
  }

  async #answer(question: ControlRequest): Promise<ControlResult> {
    switch (question.kind) {
      case 'open':
        for (const { id, fault } of question.faults) this.#links.add(fault, id);
        this.#clocks.adjust(question.clock);
        await this.#open();
        return { kind: 'opened', addresses: this.#region?.region?.addresses };
      case 'listen':
        return { kind: 'place', place: await this.#listen() };
      case 'admit':
        this.#region?.admit();
        return { kind: 'done' };
      case 'places':
        this.#places = question.places;
        this.#region?.region?.membersChanged();
        return { kind: 'done' };
      case 'add-fault':
        this.#links.add(question.fault, question.id);
        return { kind: 'done' };
      case 'remove-fault':
        this.#links.remove(question.id);
        return { kind: 'done' };
      case 'clock':
        this.#clocks.adjust(question.error);
        return { kind: 'done' };
      case 'status': {
        const status = this.#region?.status();
        return status === undefined ? { kind: 'failed', message: 'not open' } : { kind: 'status', status };
      }
      case 'metrics': {
        const metrics = this.#region?.metrics();
        return metrics === undefined ? { kind: 'failed', message: 'not open' } : { kind: 'metrics', metrics };
      }
      case 'unserved':
        return { kind: 'unserved', counts: this.#unserved.take() };
      case 'slow':
        return { kind: 'slow', operations: this.#region?.slowLog.list() ?? [] };
      case 'collect':
        await this.#region?.region?.collect();
        return { kind: 'done' };
      case 'backup': {
        const bytes = await this.#region?.region?.storage?.backup(question.request);
        return bytes === undefined ? { kind: 'done' } : { kind: 'bytes', base64: bytes.toString('base64') };
      }
      case 'close':
        await Promise.all([
          this.#listener?.close(),
          this.#apiListeners?.close(),
          this.#globalListeners?.close(),
        ]);
        await this.#region?.close();
        return { kind: 'done' };
    }
  }

  async #open(): Promise<void> {
    const { region, paths, directoryAddress, host, keys, operationTimeoutMs } = this.#processConfig;
    const directory = await connectDirectory({
      runtime: this.#runtime,
      channel: await this.#tcp.connect(directoryAddress),
    });
    // Without the directory this process cannot hear of new containers: it must not go on as if nothing were.
    void directory.closed.then(() => process.exit(1));
    const { shard = 0, listenAddresses } = this.#processConfig;
    const opened: ShardRegion = new ShardRegion({
      shard,
      holdsLease: () => true,
      unserved: this.#unserved,
      transport: {
        isLocal: (_region, number) => number === shard,
        send: (_region, call) => this.#route(call),
      },
      runtime: this.#runtime,
      disk: createNodeDisk(),
      network: this.#links.network(region, this.#tcp, (address) => this.#regionAt(address)),
      directory,
      region,
      runner: createScriptPool({ runtime: this.#runtime }),
      paths,
      listenAddresses: listenAddresses ?? { replication: '127.0.0.1:0', forwarding: '127.0.0.1:0' },
      addressesOf: (name) => this.#addressesAt(this.#places.find((place) => place.region === name)),
      keys,
      endpoints: (origin) =>
        endpointsFor(
          this.#places.map((place) => ({ name: place.region, port: place.port })),
          origin,
          host,
        ),
      operationTimeoutMs,
      apiAddressOf: (api, name) => ({
        port: this.#places.find((place) => place.region === name)?.apiPorts[api],
      }),
      regionsInProcess: () => 1,
      cacheShares: () => directory.state.regions.length * this.#processConfig.shards,
      settings: this.#processConfig.settings,
      logger: this.#logger,
      onFatal: this.#fail,
    });
    await opened.local.open();
    this.#shard = opened;
  }

  async #listen(): Promise<RegionLocation> {
    const { region, host, port, tls } = this.#processConfig;
    const local = this.#region;
    assert(local !== undefined, 'a region is opened before it listens');
    const { handle, refuse } = local;
    this.#listener = await listenHttp({
      host,
      port,
      handler: (request) => handle(unproxied(request)),
      refuse,
      tls,
      secondProtocol: directMode(this.#runtime, this.#logger),
      fastPath: this.#processConfig.settings.httpFastPath,
      bodyBytesMax: BODY_BYTES_MAX,
    });
    const onUnserved = this.#unserved.count.bind(this.#unserved);
    this.#apiListeners = await listenApis(this.#processConfig.apis, () => local.apis, onUnserved);
    this.#globalListeners = await listenApis(
      behindGlobalPorts(this.#processConfig.apis),
      () => local.apis,
      onUnserved,
    );
    const apiPorts = this.#apiListeners.ports;
    const globalApiPorts = { ...apiPorts, ...this.#globalListeners.ports };
    assert(local.region !== undefined, 'the region was just opened');
    return { region, port: this.#listener.port, apiPorts, globalApiPorts, addresses: local.region.addresses };
  }

  /** Each shard replicates with the same shard of the other regions. */
  #addressesAt(place: RegionLocation | undefined): RegionAddresses | undefined {
    const { shard } = this.#processConfig;
    return shard === undefined ? place?.addresses : place?.workers?.[shard - 1];
  }

  #regionAt(address: string): string {
    const found = this.#places.find((place) =>
      Object.values(this.#addressesAt(place) ?? {}).includes(address),
    );
    assert(found !== undefined, 'only addresses of known places are connected to');
    return found.region;
  }
}

function portFailure(error: unknown): PortFailure | undefined {
  const { code, port } = Object(error) as Partial<PortFailure>;
  return code === undefined || port === undefined ? undefined : { code, port };
}

function describe(error: unknown): string {
  return error instanceof Error ? (error.stack ?? error.message) : String(error);
}
