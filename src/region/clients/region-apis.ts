/** The MongoDB, Cassandra, Gremlin and Table APIs of one open region, each created at its first use. */

import { isRateLimited, servingRegions } from '../../account/index.ts';
import {
  type AccessControl,
  type Api,
  type ApiContext,
  type ApiKey,
  type ApiName,
  type ForwardedStatement,
  firewallMessage,
  type NodeOutcome,
  odataError,
  type Statement,
  type StatementResult,
  serveStatement,
  TEMPORARY_COLLECTION,
  unservedTable,
} from '../../api/protocol/index.ts';
import { type AccountKeys, refuseReboundPage } from '../../api/sql/index.ts';
import { assert, type Settings, Slots } from '../../base/index.ts';
import {
  type ContainerPath,
  type Engine,
  type Served,
  SHARD_API,
  type ShardMessage,
  unknownOutcome,
  unreached,
} from '../../engine/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { REFUSED_CONNECTION, type RequestCounter } from '../../monitor/index.ts';
import type {
  Cancel,
  Connection,
  ConnectionHandler,
  HttpRequest,
  HttpResponse,
} from '../../runtime/index.ts';
import { GatedConnection } from './gated-connection.ts';
import { API_LOADERS } from './protocols.ts';

/** Where an API listens in a region. Without `host`, clients keep using the host that they connected to. */
export type ApiAddressOf = (
  api: ApiName,
  region: string,
) => { readonly host?: string; readonly port: number | undefined } | undefined;

export interface RegionApisOptions
  extends Pick<
    ApiContext,
    | 'engine'
    | 'runtime'
    | 'onFault'
    | 'warn'
    | 'slowLog'
    | 'faults'
    | 'runner'
    | 'spillFolder'
    | 'stageBytesMax'
    | 'wireForms'
    | 'nodes'
    | 'forwarder'
    | 'isRegionDown'
    | 'isRegionLapsed'
    | 'silencesMs'
    | 'peerLagsMs'
    | 'shard'
  > {
  readonly keys: () => AccountKeys;
  readonly access?: AccessControl;
  /** Absent where a router counts the HTTP requests. */
  readonly httpCounter?: RequestCounter | undefined;
  readonly isKeyPublic?: boolean | undefined;
  readonly settings?: Settings | undefined;
  readonly apiAddressOf?: ApiAddressOf | undefined;
  /** Replaces the table of protocols: the simulator loads the code beforehand. */
  readonly loaders?: typeof API_LOADERS;
  /** Whether the region serves clients; while it is paused, a promise of the end of the pause. */
  readonly admits: () => boolean | Promise<void>;
}

/**
 * The Table API's response when no region can take the request. It ends the connection, so that a client
 * behind a global name reaches another region with its retry.
 */
export const UNAVAILABLE: HttpResponse = {
  ...odataError(503, 'ServerBusy', 'The region is not serving requests.'),
  isLast: true,
};

/** The Table API's response to a write that was in progress when the region stopped. */
const INTERRUPTED = odataError(
  500,
  'OperationTimedOut',
  'The region stopped; whether the write took effect is unknown.',
);

const TTL_CHECK_MS = 5000;

export class RegionApis {
  /** From `release` until `close`: its connections move or end by themselves. */
  isReleasing = false;
  readonly #options: RegionApisOptions;
  readonly #apis = new Map<ApiName, Api | Promise<void>>();
  readonly #connections = new Set<GatedConnection>();
  readonly #requests = new Slots<() => void>();
  readonly #nodeCalls = new Slots<(outcome: NodeOutcome) => void>();
  #keys: { readonly source: AccountKeys; readonly list: readonly ApiKey[] } | undefined;
  #isClosed = false;
  #cancelTtlCheck: Cancel | undefined;

  constructor(options: RegionApisOptions) {
    this.#options = options;
    for (const name of Object.keys(API_LOADERS) as ApiName[])
      options.forwarder?.listen(name, (message, lacking) =>
        this.#serveForwarded(name, (api) => api.serveForwarded(message, lacking)),
      );
    options.forwarder?.listen('statement', (message: ForwardedStatement) =>
      this.#serveForwarded(message.api, (api) => serveStatement(api, message)),
    );
    options.forwarder?.listen(SHARD_API, (sent: ShardMessage) => this.#serveShardMessage(sent));
  }

  accept(name: ApiName, connection: Connection): ConnectionHandler {
    const address = connection.peer.replace(/:\d+$/, '');
    const gated = new GatedConnection(connection, {
      runtime: this.#options.runtime,
      enter: () => {
        if (this.#options.access?.admits(address) === false) return undefined;
        const api = this.#enter(name);
        if (api === undefined) this.#options.slowLog?.requests.count(REFUSED_CONNECTION);
        if (api === undefined || api instanceof Promise) return api;
        assert('accept' in api, 'only an API over connections gets connections');
        return (accepted) => api.accept(accepted);
      },
      onFault: this.#options.onFault,
      onClose: (closed) => this.#connections.delete(closed),
    });
    this.#connections.add(gated);
    if (this.isReleasing && connection.move !== undefined) gated.leave();
    return gated;
  }

  handle(name: ApiName, request: HttpRequest): HttpResponse | Promise<HttpResponse> {
    const handler = (counted: HttpRequest) => this.#handle(name, counted);
    return (this.#options.httpCounter?.counting(handler, unservedTable) ?? handler)(request);
  }

  #handle(name: ApiName, request: HttpRequest): HttpResponse | Promise<HttpResponse> {
    if (this.#options.access?.admits(request.peer) === false)
      return odataError(403, 'AuthorizationFailure', firewallMessage(request.peer));
    const api = this.#enter(name);
    if (api === undefined) return UNAVAILABLE;
    const failure = request.method === 'GET' ? UNAVAILABLE : INTERRUPTED;
    if (api instanceof Promise)
      return this.#untilClosed(
        api.then(() => this.#handle(name, request)),
        failure,
      );
    assert('handle' in api, 'only an API over HTTP gets requests');
    try {
      if (this.#options.isKeyPublic) refuseReboundPage(request);
    } catch (error) {
      return odataError(403, 'AuthorizationFailure', (error as DatabaseError).message);
    }
    const response = api.handle(request);
    return response instanceof Promise ? this.#untilClosed(response, failure) : response;
  }

  readonly runStatement = async (name: string, statement: Statement): Promise<StatementResult> => {
    if (!Object.hasOwn(API_LOADERS, name)) throw new DatabaseError('NotFound', `There is no API '${name}'.`);
    const api = this.#enter(name as ApiName);
    if (api === undefined) throw new DatabaseError('ServiceUnavailable', 'The region is not running.');
    return api instanceof Promise
      ? api.then(() => this.runStatement(name, statement))
      : api.runStatement(statement);
  };

  readonly noteFeedRead = (path: ContainerPath): void => {
    const { engine, onFault } = this.#options;
    const { id, model } = engine.resources.containerOf(path).definition;
    if (model?.api !== 'cassandra') return;
    // A reader polls, so its next request finds the API loaded.
    const api = this.#enter('cassandra');
    if (api instanceof Promise) api.catch(onFault);
    else api?.noteFeedRead?.({ database: engine.resources.databaseOf(path.database).id, container: id });
  };

  /** A message from the same API on another node of the region. Never rejects. */
  async answerNode(name: ApiName, message: unknown): Promise<NodeOutcome> {
    const api = this.#enter(name);
    if (api instanceof Promise) return api.then(() => this.answerNode(name, message));
    const answering = api?.answerNode?.(message);
    if (answering === undefined) return 'unreached';
    return new Promise((resolve) => {
      const slot = this.#nodeCalls.add(resolve);
      const end = (outcome: NodeOutcome) => {
        this.#nodeCalls.remove(slot);
        resolve(outcome);
      };
      answering.then(
        (answer) => end({ answer }),
        (error: unknown) => {
          end('unknown');
          this.#options.onFault(error);
        },
      );
    });
  }

  /** A leader that is about to resign takes no more, so that its running commands can come to an end. */
  async #serveShardMessage({ api, message }: ShardMessage): Promise<Served> {
    const outcome = this.isReleasing ? 'unreached' : await this.answerNode(api as ApiName, message);
    if (outcome === 'unknown') throw unknownOutcome(this.#options.engine.region);
    return { answer: outcome === 'unreached' ? undefined : outcome.answer, places: [] };
  }

  async #serveForwarded(name: ApiName, serve: (api: Api) => Promise<Served>): Promise<Served> {
    const { engine, onFault } = this.#options;
    const api = this.#enter(name);
    if (api instanceof Promise) return api.then(() => this.#serveForwarded(name, serve));
    if (api === undefined) throw unreached(engine.region);
    try {
      const served = await serve(api);
      // A region that is stopping fails requests that it may have logged.
      if (!this.#isClosed) return served;
    } catch (error) {
      if (!(error instanceof DatabaseError)) onFault(error);
      else if (!this.#isClosed) throw error;
    }
    throw unknownOutcome(engine.region);
  }

  /** While clients may not change definitions, the statement gets its own API over the unguarded `engine`. */
  async runProviderStatement(engine: Engine, name: string, statement: Statement): Promise<StatementResult> {
    const { access, loaders = API_LOADERS } = this.#options;
    const load = access?.security.disableKeyBasedMetadataWriteAccess && loaders[name as ApiName];
    if (!load) return this.runStatement(name, statement);
    const api = (await load())({ ...this.#contextOf(name as ApiName), engine });
    return api.runStatement(statement).finally(() => api.close());
  }

  /** Loads the MongoDB API, which sweeps TTL indexes and unfinished collections, once there is one. */
  watchTtlIndexes(): void {
    const { engine, runtime, onFault } = this.#options;
    this.#cancelTtlCheck = runtime.after(TTL_CHECK_MS, () => {
      if (this.#apis.has('mongo')) return;
      const isNeeded = Object.values(engine.account.containers).some(
        ({ definition: { id, model } }) =>
          model?.api === 'mongo' &&
          (model.schema?.hasTtlIndex === true ||
            model.schema?.creation !== undefined ||
            TEMPORARY_COLLECTION.test(id)),
      );
      if (isNeeded && this.#options.admits() === true) this.#load('mongo')?.catch(onFault);
      else this.watchTtlIndexes();
    });
  }

  /** Whether a request of the Table API is in flight. */
  get hasRequests(): boolean {
    return !this.#requests.isEmpty;
  }

  /** Whether a command of a connection, or of another node, is running. */
  get hasCommands(): boolean {
    return !this.#nodeCalls.isEmpty || [...this.#connections].some((connection) => connection.isBusy());
  }

  get hasConnections(): boolean {
    return this.#connections.size > 0;
  }

  /** See `Api.handOver`. */
  async handOver(): Promise<void> {
    await Promise.all(
      this.#apis.values().map((api) => (api instanceof Promise ? undefined : api.handOver?.())),
    );
  }

  /** Moves the open connections to other APIs, or ends each between two requests. */
  release(): void {
    this.isReleasing = true;
    for (const connection of this.#connections) connection.leave();
  }

  /** Drops every connection and pending request. */
  close(): void {
    this.isReleasing = false;
    this.#isClosed = true;
    this.#cancelTtlCheck?.();
    const delays = new Map([...this.#connections].map((connection) => [connection, connection.onShutdown()]));
    for (const [connection, delay] of delays) {
      // A retired handler runs no request, so it may outlive the region to refuse one that is in transit.
      if (delay !== undefined && connection.retire()) void delay.then(() => connection.close());
      else connection.close();
    }
    for (const giveUp of this.#requests.drain()) giveUp();
    for (const end of this.#nodeCalls.drain()) end('unknown');
    for (const api of this.#apis.values()) if (!(api instanceof Promise)) api.close();
    this.#apis.clear();
  }

  #untilClosed(pending: Promise<HttpResponse>, failure: HttpResponse): Promise<HttpResponse> {
    return new Promise((resolve) => {
      const slot = this.#requests.add(() => resolve(failure));
      const respond = (response: HttpResponse) => {
        this.#requests.remove(slot);
        resolve(response);
      };
      pending.then(respond, (error: unknown) => {
        respond(failure);
        this.#options.onFault(error);
      });
    });
  }

  /** A promise means: ask again when it resolves. */
  #enter(name: ApiName): Api | Promise<void> | undefined {
    const admission = !this.#isClosed && this.#options.admits();
    if (admission === false) return undefined;
    return admission === true ? (this.#apis.get(name) ?? this.#load(name)) : admission;
  }

  #load(name: ApiName): Promise<void> | undefined {
    const loading = (this.#options.loaders ?? API_LOADERS)[name]?.().then((create) => {
      if (!this.#isClosed) this.#apis.set(name, create(this.#contextOf(name)));
    });
    if (loading !== undefined) this.#apis.set(name, loading);
    return loading;
  }

  #contextOf(api: ApiName): ApiContext {
    const { engine, runtime, settings, onFault, apiAddressOf, slowLog, spillFolder, stageBytesMax } =
      this.#options;
    const strict = settings?.strict ?? false;
    const needsNoAuth = api === 'cassandra' ? settings?.cassandraNoAuth : settings?.mongoNoAuth;
    const sole = api === 'mongo' ? settings?.mongoAddress : undefined;
    const addresses: ApiContext['addresses'] = (client) =>
      servingRegions(engine.account).flatMap(({ name }) => {
        if (sole !== undefined) return name === engine.region ? [{ name, ...sole }] : [];
        const { host = client.host, port } = apiAddressOf?.(api, name) ?? {};
        return port === undefined ? [] : [{ name, host, port }];
      });
    return {
      engine,
      runtime,
      strict,
      isRateLimited: () => isRateLimited(engine.account, settings),
      isRateLimitImplied: () =>
        settings?.isRateLimitImplied === true && engine.account.rateLimit === undefined,
      access: this.#options.access,
      trustsLoopback: needsNoAuth === true && this.#options.isKeyPublic,
      origins: settings?.cors,
      listsAllPeers: settings?.cassandraPeers,
      nodes: this.#options.nodes,
      forwarder: this.#options.forwarder,
      runner: this.#options.runner,
      shard: this.#options.shard,
      onFault,
      warn: this.#options.warn,
      slowLog,
      faults: this.#options.faults,
      spillFolder,
      stageBytesMax,
      wireForms: this.#options.wireForms,
      addresses,
      peerLagsMs: this.#options.peerLagsMs,
      isRegionDown: this.#options.isRegionDown,
      isRegionLapsed: this.#options.isRegionLapsed,
      isReleasing: () => this.isReleasing,
      silencesMs: this.#options.silencesMs,
      keys: () => this.#currentKeys(),
    };
  }

  #currentKeys(): readonly ApiKey[] {
    const source = this.#options.keys();
    if (this.#keys?.source !== source) {
      const list = [
        { key: source.primary, isReadOnly: false },
        { key: source.secondary, isReadOnly: false },
        { key: source.primaryReadOnly, isReadOnly: true },
        { key: source.secondaryReadOnly, isReadOnly: true },
      ].filter((entry): entry is ApiKey => entry.key !== undefined);
      this.#keys = { source, list: this.#options.access?.security.disableLocalAuth ? [] : list };
    }
    return this.#keys.list;
  }
}
