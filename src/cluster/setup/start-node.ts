/** The composition root of `orrery node`. */

import type { Logger } from '../../base/index.ts';
import {
  type ClusterFlags,
  chooseMemoryBudget,
  environment,
  MANAGEMENT_OFFSET,
  type NODE_OPTIONS,
  remoteClientsOf,
  WELL_KNOWN_KEY,
} from '../../config/index.ts';
import { createLogger, listenHttpApi, needsTls, openTelemetry, urlHost } from '../../deployment/index.ts';
import { ObjectStorage, openFileLog, openObjectStore } from '../../log/index.ts';
import { API_LOADERS, createServerRuntime, DiskReserve } from '../../region/index.ts';
import {
  containerMemoryLimit,
  createNodeDisk,
  createTlsNetwork,
  guardMemory,
  type MutualTls,
  unproxied,
  waitUntil,
} from '../../runtime/index.ts';
import { ClusterError, reasonOf } from '../cluster-error.ts';
import { ClusterNode, type ClusterNodeOptions } from '../cluster-node.ts';
import { createNodeManagement } from '../node-management.ts';
import { nodeParts } from '../node-parts.ts';
import {
  type ClientListeners,
  type ClientListenOptions,
  listenForClients,
  tenantFronts,
} from './client-listeners.ts';
import { type Credentials, readCredentials } from './credentials.ts';
import { Drain } from './drain.ts';
import { watchEngine } from './engine-watch.ts';
import { directoryHome, type HomeContext } from './homes.ts';
import { openNodeCertificates } from './node-certificates.ts';
import { NodeKeys } from './node-keys.ts';
import { type OpenLogGroups, openLogGroups } from './open-log-groups.ts';

type NodeFlags = ClusterFlags<typeof NODE_OPTIONS>;

export interface RunningNode {
  /** Resolves with the fields of the ready line when the node first serves clients. */
  readonly ready: Promise<{ endpoint: string; management: string; region: string; address: string }>;
  /** Moves its clients to other nodes, usually in three seconds. Call `close` next. */
  drain(): Promise<void>;
  close(): Promise<void>;
}

interface NodeContext extends HomeContext {
  readonly cluster: Credentials;
  readonly encryption: NodeKeys;
  readonly telemetry: Awaited<ReturnType<typeof openTelemetry>>;
  readonly flags: NodeFlags;
  readonly logger: Logger;
  readonly region: string;
  readonly host: string;
}

const DEFAULT_PEER_PORT = 8071;
const LOOPBACK = '127.0.0.1';
const READY_POLL_MS = 50;

/** Resolves once the node listens. After a rejection the process must exit. */
export async function startNode(given: NodeFlags, writeLog: (line: string) => void): Promise<RunningNode> {
  const context = await readContext(given, writeLog);
  const { runtime, disk, cluster, flags, region, owner: address } = context;
  // The caps of a region apply to each shard that the node leads.
  const layout = { regions: 1, hasChildren: false, containerBytes: containerMemoryLimit() };
  guardMemory(chooseMemoryBudget(flags.start.settings, layout, context.logger.warn));
  const { port, managementPort = port && port + MANAGEMENT_OFFSET } = flags.values;
  const source = { path: flags.values.cluster ?? '', credentials: cluster.tls };
  const { tls, trusted, peers, stopWatching } = await openNodeCertificates(context, source, flags.start);
  let opened: ClusterNode | undefined;
  const { httpFastPath: fastPath, cors: origins } = flags.start.settings;
  const { proxies } = flags;
  const listening = {
    ...context,
    drain: new Drain(),
    port,
    apis: flags.start.apis,
    globalCassandra: flags.values.globalCassandraPort,
    tls,
    trusted,
    fastPath,
    origins,
    proxies,
    reserved: [port, managementPort, portOf(address)],
  };
  // A Cassandra driver that comes from a stopping node fails its requests until this node has answered it.
  if (flags.start.apis.some(({ api }) => api === 'cassandra')) await API_LOADERS.cassandra?.();
  const isWarm = () => opened?.warmUp.isOver() === true;
  const clients = await listenForClients(listening, () => opened?.main, isWarm);
  const reserve = new DiskReserve(disk, context.data);
  await reserve.spend('start');
  const { log, logDurability, managementHost } = flags.values;
  const logs = await openLogGroups(context, `${log}`, flags.logGroups, logDurability);
  const { directory, directoryDurability } = cluster;
  const directoryWatch = await watchEngine(context, directory, directoryDurability, 'directory');
  const options = await nodeOptions(context, listening, clients, logs, peers);
  const stopReserve = reserve.keep(runtime);
  const node = await ClusterNode.open(options);
  opened = node;
  context.encryption.watch(node.main);
  const manage = createNodeManagement(node.main);
  const management = await listenHttpApi('management', {
    // Without --management-host it listens on loopback only, where `curl` and port forwarding need no TLS.
    tls,
    allowsPlain: managementHost === undefined,
    fastPath,
    host: managementHost ?? LOOPBACK,
    port: managementPort,
    proxies: managementHost === undefined ? undefined : proxies,
    handler: (request) => manage(unproxied(request)),
  });
  const awaitReady = async () => {
    await waitUntil(runtime, () => node.main.isReady, { pollMs: READY_POLL_MS });
    context.encryption.noteReady();
    const originAt = (host: string) => `${needsTls(tls, host) ? 'https' : 'http'}://${host}`;
    const managementOrigin = managementHost ? originAt(urlHost(managementHost)) : `http://${LOOPBACK}`;
    const endpoint = `${originAt(hostOf(address))}:${clients.port}/`;
    return {
      endpoint,
      management: `${managementOrigin}:${management.port}/`,
      region,
      address,
      apiPorts: clients.apiPorts,
      globalCassandraPort: clients.globalCassandraPort,
    };
  };
  return {
    ready: awaitReady(),
    drain: () => listening.drain.run(runtime),
    async close() {
      stopWatching();
      await Promise.all([context.encryption.close(), context.telemetry?.close()]);
      await Promise.all([clients.close(), management.close(), stopReserve()]);
      for (const watch of [logs, directoryWatch]) watch?.close();
      // Close this first, so that no shard's last flush waits for an upload.
      context.objects?.close();
      await node.close(() => listening.drain.linger(runtime));
      await options.log.close();
    },
  };
}

async function readContext(given: NodeFlags, writeLog: (line: string) => void): Promise<NodeContext> {
  const { cluster: path = '', advertise = '', data } = given.values;
  const cluster = withEtcdKey(await readCredentials(path), given.values.etcdKey);
  const flags = withClientRules(given, cluster);
  const { region } = cluster;
  if (region === undefined) throw new ClusterError(`${path} is not the credentials file of a region`);
  if (flags.values.requireSignIn && cluster.key === WELL_KNOWN_KEY)
    throw new ClusterError("--require-sign-in needs a key of the cluster's own: the default key is public");
  const runtime = createServerRuntime();
  const logger = createLogger({ ...flags.start, key: cluster.key }, writeLog);
  const owner = /:\d+$/.test(advertise) ? advertise : `${advertise}:${DEFAULT_PEER_PORT}`;
  const { host = hostOf(owner).replace(/^\[|\]$/g, '') } = flags.values;
  const machine = { runtime, disk: createNodeDisk(), logger };
  const store = flags.objects && (await openObjectStore(runtime, flags.objects, machine));
  const limits = { packAfterMs: 1000 * flags.values.packSeconds };
  const objects = store && new ObjectStorage({ runtime, logger, store, limits, node: owner });
  const encryption = await NodeKeys.open({
    ...machine,
    path: flags.values.encryptionKeyFile,
    onUnusable: ({ message }) => exit(logger, new ClusterError(message)),
  });
  if (flags.values.encryptionKeyFile !== undefined && flags.values.log === 'file')
    logger.warn('--encryption-key-file does not cover --log file; keep --data on an encrypted volume');
  const telemetry = await openTelemetry(environment(), logger);
  return { ...machine, cluster, flags, region, host, owner, data, objects, encryption, telemetry };
}

/** Which clients a node serves depends on the key, which is in the credentials and not among the flags. */
function withClientRules(flags: NodeFlags, { key }: Credentials): NodeFlags {
  const remoteClients = remoteClientsOf(key === WELL_KNOWN_KEY, flags.values);
  return { ...flags, start: { ...flags.start, settings: { ...flags.start.settings, remoteClients } } };
}

function exit(logger: Logger, reason: unknown): void {
  const isBug = reason instanceof Error && !(reason instanceof ClusterError);
  logger.error(`stopping: ${isBug ? reason.stack : reasonOf(reason)}`);
  process.exit(1);
}

/** A service manager hands a private key to the node at a path of its own choice. */
function withEtcdKey(cluster: Credentials, key: string | undefined): Credentials {
  if (key === undefined) return cluster;
  const [address, query] = cluster.directory.split('?');
  const parameters = new URLSearchParams(query);
  if (!cluster.directory.startsWith('etcds:') || !parameters.has('cert'))
    throw new ClusterError('--etcd-key needs a directory of the form etcds://…?cert=FILE');
  parameters.set('key', key);
  return { ...cluster, directory: `${address}?${parameters}` };
}

async function nodeOptions(
  context: NodeContext,
  listening: ClientListenOptions,
  clients: ClientListeners,
  logs: OpenLogGroups,
  peers: MutualTls,
): Promise<ClusterNodeOptions> {
  const { runtime, disk, cluster, logger, region, host, owner: address, data } = context;
  const { values, start } = context.flags;
  return {
    ...nodeParts({
      runtime,
      disk,
      logger,
      region,
      network: createTlsNetwork(peers),
      keys: { primary: cluster.key },
      settings: {
        ...start.settings,
        rateLimit: values.rateLimit ?? true,
        isRateLimitImplied: values.rateLimit === undefined,
      },
      operationTimeoutMs: start.operationTimeoutMs,
    }),
    clusterId: cluster.clusterId,
    zone: values.zone || undefined,
    endpoints: cluster.endpoints,
    address,
    listenAddress: `${host}:${portOf(address)}`,
    apiPorts: clients.apiPorts,
    data,
    log: await openFileLog({ runtime, disk, directory: await ownFolder(context) }),
    directoryHome: await directoryHome(context),
    ...logs.options,
    canGrow: true,
    keyRecord: context.encryption.record,
    bindings: cluster.bindings,
    management: {
      requireSignIn:
        cluster.key !== WELL_KNOWN_KEY && (values.requireSignIn ?? cluster.requireSignIn ?? true),
      allowPublicKey: start.allowPublicKey,
      allowFaults: values.allowFaults,
      publicUrl: start.publicUrl,
    },
    seed: (copy) => (values.restoreDirectory ? copy : cluster.account),
    onRouteChange: clients.onRouteChange,
    openTenantFront: tenantFronts(
      listening,
      cluster.endpoints.find(({ name }) => name === region)?.endpoint ?? `http://${address}`,
    ),
    onFatal: (reason) => exit(logger, reason),
  };
}

/** The folder of the node's own log. Its name ties the stores beside it to one cluster. */
async function ownFolder({ disk, data, cluster }: NodeContext): Promise<string> {
  const own = `node-${cluster.clusterId}`;
  const names = await disk.list(data);
  if (names.includes('format'))
    throw new ClusterError(`${data} belongs to orrery start; see orrery cluster init --from`);
  if (names.some((name) => /^node-[\da-f-]{36}$/.test(name) && name !== own))
    throw new ClusterError(`${data} belongs to a node of another cluster`);
  return `${data}/${own}`;
}

function hostOf(address: string): string {
  return address.slice(0, address.lastIndexOf(':'));
}

function portOf(address: string): number {
  return Number(address.slice(address.lastIndexOf(':') + 1));
}
