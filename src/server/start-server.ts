/** The composition root: the one place that knows every part, and wires them for one machine. */

import { tmpdir } from 'node:os';
import { resolve } from 'node:path';
import {
  CLUSTER_VERSION,
  clusterVersionOf,
  DIRECTORY_PARTITION,
  type Directory,
  findRegion,
  openEmbeddedDirectory,
  raiseClusterVersion,
} from '../account/index.ts';
import type { ConsoleBackend, Deployment } from '../api/management/index.ts';
import { accountResourceId } from '../api/protocol/index.ts';
import { assert, type Logger } from '../base/index.ts';
import { MANAGEMENT_OFFSET, type StartOptions } from '../config/index.ts';
import {
  endpointsFor,
  type GlobalRoute,
  LocalDeployment,
  latencyOf,
  needsTls,
  regionHostOf,
  urlHost,
} from '../deployment/index.ts';
import { type Log, readKeyFile } from '../log/index.ts';
import {
  AccountAccess,
  AccountSpace,
  createServerRuntime,
  DataDirectory,
  DataDirectoryError,
  DiskReserve,
} from '../region/index.ts';
import {
  createNodeDisk,
  createNodeRuntime,
  type Disk,
  type HttpHandler,
  type HttpListener,
  type Runtime,
} from '../runtime/index.ts';
import { AccountLifetime } from './account-lifetime.ts';
import { ApiEndpoints } from './listeners/api-endpoints.ts';
import { loadTls, type ServerCertificate, watchServerCertificate } from './listeners/certificates.ts';
import { withEmulatorFront } from './listeners/emulator-front.ts';
import { createGlobalEndpoint } from './listeners/global-endpoint.ts';
import { HttpPorts, withLocalEndpoint } from './listeners/http-ports.ts';
import { RegionListeners } from './listeners/region-listeners.ts';
import { guardPublicKey, rememberOwnKey } from './public-key-guard.ts';
import type { RunningServer } from './running-server.ts';
import { type AddHome, loadSeed } from './seed-loading.ts';
import { type ControlPlane, openControlPlane } from './service/control-plane.ts';
import { withFirewall } from './service/hosted-account.ts';
import { ServiceFiles } from './service/service-files.ts';
import { createTenantHost, tenantLogger } from './service/tenants.ts';
import {
  applyAllowedRegions,
  applyAllVersionsFeed,
  applyServerless,
  applyWorkers,
  checkNewRegions,
  checkSameAccount,
  ignoredFlags,
  newAccount,
  unknownRegions,
} from './stored-account.ts';
import type { SupervisedRegions, SupervisedRegionsOptions } from './supervised-regions.ts';

export interface ServerConsole {
  /** Given by a caller that owns the process. It runs before the regions open. */
  readonly limitMemory?: (account: Directory['state']) => void;
  readonly logger: Logger;
  /** Runs regions as child nodes, for `--isolation process` and `--workers`. */
  readonly supervise?: (options: SupervisedRegionsOptions) => Promise<SupervisedRegions>;
  /** Loads data through the global endpoint. The server reports ready once all regions have it. */
  readonly seed?: ((endpoint: string, key: string, addHome: AddHome) => Promise<void>) | undefined;
}

/**
 * Starts a server, and resolves when it can answer its first request.
 * @throws DataDirectoryError, also for a damaged account; RegionDamagedError when no region can be used; and
 *   errors of listening, such as EADDRINUSE.
 */
export async function startServer(options: StartOptions, terminal: ServerConsole): Promise<RunningServer> {
  const { encryptionKeyFile } = options.settings;
  if (encryptionKeyFile !== undefined) {
    await readKeyFile({ runtime: createNodeRuntime(), disk: createNodeDisk() }, encryptionKeyFile);
    terminal.logger.info('backups must be encrypted; the data directory needs an encrypted volume');
  }
  return launch(options, { terminal }, (server) => server.start());
}

/** Opens a data directory for `run`, and closes whatever was opened if `run` fails. */
async function launch<T>(
  options: StartOptions,
  context: Pick<ServerContext, 'terminal' | 'tenant'>,
  run: (server: Server) => Promise<T>,
): Promise<T> {
  const runtime = createServerRuntime();
  const disk = createNodeDisk();
  const path = options.data ?? `${tmpdir()}/orrery-${runtime.uuid()}`;
  const data = await DataDirectory.open(disk, path);
  const lifetime = new AccountLifetime(context.terminal.logger, context.tenant !== undefined);
  if (options.data === undefined) lifetime.onClose(() => data.destroy());
  const server = new Server(options, { runtime, disk, data, ...context }, lifetime);
  try {
    return await run(server);
  } catch (error) {
    await lifetime.abandon();
    // Otherwise the flags of a start that never served would bind the next one.
    if (server.foundedRegions !== undefined)
      await data.discardAccount(server.foundedRegions).catch(() => undefined);
    throw error;
  }
}

interface ServerContext {
  readonly runtime: Runtime;
  readonly disk: Disk;
  readonly data: DataDirectory;
  readonly terminal: ServerConsole;
  /** Set for a tenant, which shares the certificate and management listener of the default account. */
  readonly tenant?: {
    readonly name: string;
    readonly certificates: Certificates;
    readonly isKeyPublic: boolean;
  };
}

type Certificates = Awaited<ReturnType<typeof loadTls>>;

interface OpenAccount {
  readonly plane: ControlPlane;
  readonly store: ServiceFiles;
  readonly access: AccountAccess;
  readonly deployment: OpenRegions['deployment'];
  readonly certificates: Certificates;
  readonly endpoints: () => Pick<RunningServer, 'endpoint' | 'resourceId' | 'apis' | 'regions'>;
}

interface OpenRegions {
  readonly deployment: Deployment & { readonly route: GlobalRoute };
  readonly globalPort: number;
  readonly handleGlobal: HttpHandler;
  readonly sql: ConsoleBackend['sql'];
}

class Server {
  /** Set if this start has created the default account. */
  foundedRegions: readonly string[] | undefined;
  readonly #options: StartOptions;
  readonly #around: ServerContext;
  readonly #lifetime: AccountLifetime;
  /** The ports of the account's current regions. */
  #ports: () => readonly { readonly name: string; readonly port: number }[] = () => [];
  readonly #http: HttpPorts;
  readonly #space: AccountSpace;
  #directory: Directory | undefined;
  #trusted = (): string => '';
  #globalPort: number | undefined;
  #managementPort: number | undefined;
  #isReady = false;

  constructor(options: StartOptions, around: ServerContext, lifetime: AccountLifetime) {
    this.#options = options;
    this.#around = around;
    this.#lifetime = lifetime;
    const { runtime, disk, terminal, tenant } = around;
    this.#space = new AccountSpace(runtime, disk);
    this.#http = new HttpPorts({ runtime, logger: terminal.logger, flags: options, tenant: tenant?.name });
  }

  /** Starts the account's regions and data-plane listeners. */
  async #openAccount(): Promise<OpenAccount> {
    const { runtime, disk, data, tenant } = this.#around;
    const { key, isolation, allowFaults, requireSignIn, settings } = this.#options;
    const { logger, seed } = this.#around.terminal;
    const warn = (line: string) => logger.warn(line);
    const accountLog = await data.openAccount(runtime, { disk: this.#space.disk, warn });
    const directory = await this.#openDirectory(accountLog);
    this.#directory = directory;
    if (tenant === undefined) this.#around.terminal.limitMemory?.(directory.state);
    if (this.#options.data !== undefined)
      this.#lifetime.onClose(new DiskReserve(disk, data.path).keep(runtime));
    const access = new AccountAccess({ ...this.#options, runtime, directory, keys: { primary: key } });
    const storage = { disk, directory: data.tls, nowMs: runtime.nowMs(), logger };
    const certificates = tenant?.certificates ?? (await loadTls(this.#options, storage));
    const { certificate: tls, trusted } = certificates;
    this.#trusted = trusted;
    const stopWatching = tenant ? undefined : watchServerCertificate(tls, { runtime, disk, logger });
    this.#lifetime.onClose(async () => stopWatching?.());
    const apis = new ApiEndpoints(this.#options, directory, tls);
    const regions = () =>
      this.#ports().map(({ name, port: own }) => ({
        name,
        endpoint: this.#url(own),
        apis: apis.connections(name),
      }));
    const { deployment, globalPort, handleGlobal, sql } =
      isolation === 'process' || directory.state.shards !== undefined
        ? await this.#processes(directory, tls, apis, access)
        : await this.#inProcess(directory, tls, apis);
    const endpoints = () => ({
      endpoint: this.#url(globalPort),
      ...(!tenant && { resourceId: accountResourceId(directory.state.id) }),
      apis: apis.connections(),
      regions: regions(),
    });
    this.#globalPort = globalPort;
    if (seed !== undefined)
      await loadSeed({ runtime, deployment, settings }, (addHome) =>
        withLocalEndpoint(tls, handleGlobal, (url) => seed(url, access.keys().primary, addHome)),
      );
    this.#space.waitsForRoom = true;
    const store = new ServiceFiles(disk, data.path, logger);
    const plane = await openControlPlane({
      runtime,
      logger,
      settings,
      deployment,
      access,
      accountLog,
      allowFaults,
      requireSignIn,
      globalPort,
      endpoints,
      sql,
      handleGlobal,
      documents: store.monitor,
      locate: (host) => ({
        global: `${host}:${globalPort}`,
        regions: new Map(this.#ports().map(({ name, port }) => [name, `${host}:${port}`])),
        apiHost: host,
        apiPorts: apis.globalPorts,
      }),
      hasFailed: this.#lifetime.hasFailed,
      close: () => this.#close(),
    });
    this.#lifetime.onClose(() => plane.close());
    this.#lifetime.watch(deployment);
    this.#isReady = tenant !== undefined;
    return { plane, store, access, deployment, certificates, endpoints };
  }

  /** Starts the default account, its tenants and the management listener. */
  async start(): Promise<RunningServer> {
    const { runtime, disk, data } = this.#around;
    const { logger } = this.#around.terminal;
    const { port, emulator, allowPublicKey, publicUrl, settings } = this.#options;
    const { plane, store, access, deployment, certificates, endpoints } = await this.#openAccount();
    const tenants = createTenantHost({
      disk,
      folder: `${data.path}/tenants`,
      options: this.#options,
      access,
      async open(options, name) {
        const context = {
          terminal: { logger: tenantLogger(logger, name) },
          tenant: { name, certificates, isKeyPublic: access.isKeyPublic },
        };
        return (await launch(options, context, (server) => server.#openAccount())).plane.hosted;
      },
    });
    const service = await plane.openService({ store, allowPublicKey, publicUrl, tenants });
    this.#lifetime.onClose(() => service.close());
    const managementPort = emulator?.managementPort ?? (port === 0 ? 0 : port + MANAGEMENT_OFFSET);
    const management = await this.#http.openManagement({
      port: managementPort,
      tls: certificates.certificate,
      handler: service.handle,
    });
    this.#managementPort = management.port;
    this.#isReady = true;
    const first = deployment.directory.state;
    return {
      dataPath: resolve(data.path),
      certificatePath: resolve(certificates.trustedPath),
      trusted: certificates.trusted,
      manage: service.handle,
      ...endpoints(),
      management: this.#url(management.port),
      down: deployment.regions.flatMap((name) => {
        const reason = deployment.damage(name);
        return reason === undefined ? [] : [{ name, reason }];
      }),
      // The monotonic clock began with the process.
      readySeconds: runtime.monotonicMs() / 1000,
      async resetAccount() {
        const { resetAccount } = await import('./service/account-reset.ts');
        await resetAccount({ runtime, deployment, settings, hosted: plane.hosted }, first);
        // A later handover of the global ports would drop the connections of the next test.
        await deployment.route.settled();
        return endpoints();
      },
      close: () => this.#close(),
    };
  }

  async #inProcess(directory: Directory, tls: ServerCertificate, apis: ApiEndpoints): Promise<OpenRegions> {
    const { runtime, disk, data, terminal } = this.#around;
    const { host, key, latency, operationTimeoutMs, settings } = this.#options;
    const listeners = new RegionListeners({
      runtime,
      portOf: (region) => this.#portOf(region),
      listen: (port, { handle, refuse }) => this.#http.openSql({ port, tls, handler: handle, refuse }),
    });
    this.#ports = () => listeners.ports();
    const listening = apis.alongside(listeners);
    const deployment = new LocalDeployment({
      runtime,
      disk,
      directory,
      listeners: listening,
      apiAddressOf: apis.addressOf,
      placesMax: this.#placesMax,
      pathsOf: (region) => data.region(region),
      latencyMs: latencyOf(latency),
      keys: { primary: key },
      operationTimeoutMs,
      settings,
      endpoints: (origin) =>
        endpointsFor(listeners.ports(), origin, host, (name) =>
          regionHostOf(directory.state, settings, name),
        ),
      logger: terminal.logger,
      onFatal: this.#lifetime.fail,
    });
    this.#lifetime.onClose(
      () => deployment.close(),
      () => apis.close(),
      () => this.#http.close(),
    );
    await deployment.open();
    for (const region of deployment.regions) await listening.open(region, deployment.listenerOf(region));
    const { refuse } = deployment.listenerOf(deployment.regions[0] ?? '');
    const handler = this.#front(deployment.handleGlobal);
    const global = await this.#http.openSql({ port: this.#wantedGlobalPort, tls, handler, refuse });
    await apis.openGlobal(deployment);
    // Runs before the listeners drain: a request to a paused region would keep them from closing.
    this.#lifetime.onClose(() => deployment.faults.clear());
    return {
      deployment,
      globalPort: global.port,
      handleGlobal: deployment.handleGlobal,
      sql: (region, request) => deployment.listenerOf(region).handle(request),
    };
  }

  async #processes(
    directory: Directory,
    tls: ServerCertificate,
    apis: ApiEndpoints,
    access: AccountAccess,
  ): Promise<OpenRegions> {
    const { runtime, disk, data, terminal } = this.#around;
    const { host } = this.#options;
    const port = this.#wantedGlobalPort;
    assert(terminal.supervise !== undefined, 'a terminal that allows processes can supervise them');
    const deployment = await terminal.supervise({
      runtime,
      disk,
      directory,
      data,
      tls,
      flags: this.#options,
      logger: terminal.logger,
      placesMax: this.#placesMax,
      portOf: (region) => this.#portOf(region),
      apisOf: (region) => apis.listenOptionsOf(region),
      onListening: (region, apiPorts, globalApiPorts) => apis.setPorts(region, apiPorts, globalApiPorts),
      listenAt: (own, handle) => this.#http.bindSql({ port: own, handler: handle, tls }),
    });
    const endpoint = createGlobalEndpoint({
      runtime,
      host,
      regionPort: () => deployment.foremostPort(),
      route: deployment.route,
      unservedAt: (own) => deployment.unservedAt(own),
    });
    let global: HttpListener | undefined;
    this.#lifetime.onClose(
      async () => {
        // The regions finish their requests in flight while the global endpoint still carries the answers.
        await Promise.all([global?.close(), deployment.close()]);
        endpoint.close();
        await apis.close();
      },
      () => this.#http.close(),
    );
    this.#ports = () => deployment.places();
    await deployment.open();
    await apis.proxyGlobal(access.admits, deployment);
    const { refuse } = endpoint;
    const handler = this.#front(withFirewall(endpoint.handle, access, runtime));
    global = await this.#http.bindSql({ port, handler, refuse, tls });
    return {
      deployment,
      globalPort: global.port,
      handleGlobal: endpoint.handle,
      sql(region, request) {
        const own = deployment.places().find(({ name }) => name === region)?.port;
        return endpoint.forward(request, own);
      },
    };
  }

  #front(handle: HttpHandler): HttpHandler {
    return withEmulatorFront(handle, {
      trusted: this.#trusted,
      singleEndpoint: this.#options.singleEndpoint,
      port: () => this.#globalPort,
      managementPort: () => this.#managementPort,
      publicUrl: this.#options.publicUrl,
      hasExplorerPage: this.#options.emulator !== undefined,
      isReady: () => this.#isReady && !this.#lifetime.hasFailed(),
    });
  }

  get #wantedGlobalPort(): number {
    return this.#options.emulator?.port ?? this.#options.port;
  }

  #portOf(region: string): number {
    const { port } = this.#options;
    const record = this.#directory && findRegion(this.#directory.state, region);
    assert(record !== undefined, 'only regions of the account have ports');
    return port === 0 ? 0 : port + 1 + record.place;
  }

  /** The most regions: each needs a port between the global endpoint's and the management listener's. */
  get #placesMax(): number | undefined {
    return this.#options.port === 0 ? undefined : MANAGEMENT_OFFSET - 1;
  }

  async #openDirectory(log: Log): Promise<Directory> {
    const { runtime, data, tenant } = this.#around;
    this.#lifetime.onClose(() => log.close());
    // Checked first, so that a new account is not stored with regions that every later start would refuse.
    if (log.tail(DIRECTORY_PARTITION) === 0) {
      checkNewRegions(this.#options);
      for (const line of unknownRegions(this.#options)) this.#around.terminal.logger.warn(line);
      if (tenant === undefined && !(await data.hasRegions())) this.foundedRegions = this.#options.regions;
    }
    const directory = await openEmbeddedDirectory({
      admit: this.#space.admit,
      runtime,
      log,
      initial: { ...newAccount(this.#options, runtime.uuid()), ...(tenant && { id: tenant.name }) },
    });
    let isClosing = false;
    this.#lifetime.onClose(() => {
      isClosing = true;
      return directory.close();
    });
    // Without the directory, the server would look healthy while no region could fail over, or join or leave
    // the quorum set.
    void directory.closed.then((reason) => {
      if (!isClosing) this.#lifetime.fail(reason);
    });
    if (clusterVersionOf(directory.state) > CLUSTER_VERSION)
      throw new DataDirectoryError('a newer version of Orrery has upgraded this account; use that version');
    checkSameAccount(directory.state, this.#options);
    await data.raiseFormat(runtime, (line) => this.#around.terminal.logger.info(line));
    await raiseClusterVersion(directory);
    if (tenant === undefined) await guardPublicKey(directory, this.#options, this.#around.terminal.logger);
    else if (!tenant.isKeyPublic) await rememberOwnKey(directory);
    await applyAllowedRegions(directory, this.#options);
    await applyAllVersionsFeed(directory, this.#options);
    await applyServerless(directory, this.#options);
    for (const line of ignoredFlags(directory.state, this.#options)) this.#around.terminal.logger.warn(line);
    await applyWorkers(directory, this.#options);
    // Restored regions need new origins before any of them opens its log and numbers a write.
    if (this.#options.restored) await directory.execute({ kind: 'renewAllOrigins' });
    return directory;
  }

  #url(port: number): string {
    const host = urlHost(this.#options.host);
    return `${needsTls(this.#options.settings, host) ? 'https' : 'http'}://${host}:${port}/`;
  }

  async #close(): Promise<void> {
    this.#space.waitsForRoom = false;
    await this.#lifetime.close();
  }
}
