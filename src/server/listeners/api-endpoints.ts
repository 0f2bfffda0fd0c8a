/** The global and regional endpoints of the APIs besides SQL, for a server on one machine. */
import { type Directory, findRegion, givenRegionName, keysOf } from '../../account/index.ts';
import type { ApiName } from '../../api/protocol/index.ts';
import { type StartOptions, WELL_KNOWN_KEY } from '../../config/index.ts';
import {
  type ApiListeners,
  type ApiListenOptions,
  type ApiPorts,
  type GlobalRoute,
  type LocalDeployment,
  listenApis,
  needsTls,
  proxyApis,
  type RegionListening,
  urlHost,
} from '../../deployment/index.ts';
import { REFUSED_CONNECTION } from '../../monitor/index.ts';
import type { ApiAddressOf, LocalRegion } from '../../region/index.ts';
import type { SupervisedRegions } from '../supervised-regions.ts';
import { type ApiConnections, apiConnections } from './connection-strings.ts';

/** The SQL endpoints and the management listener take this many ports from `--port` on. */
const SQL_PORT_COUNT = 10;
/** The distance between an API's ports. The default ports of Gremlin and Table are adjacent. */
export const REGION_PORT_STEP = 10;

type ServedRegion = Pick<LocalRegion, 'apis' | 'slowLog'>;

export class ApiEndpoints {
  readonly #directory: Directory;
  readonly #global: ApiListenOptions;
  readonly #publicKey: string | undefined;
  readonly #regionPorts = new Map<string, ApiPorts>();
  readonly #proxyTargets = new Map<string, ApiPorts>();
  readonly #regionListeners = new Map<string, ApiListeners>();
  #globalListeners: ApiListeners | undefined;
  #unsubscribe: (() => void) | undefined;

  constructor(options: StartOptions, directory: Directory, tls: ApiListenOptions['tls']) {
    const { host, port, apis, key } = options;
    const sqlPorts = port === 0 ? [] : Array.from({ length: SQL_PORT_COUNT }, (_, offset) => port + offset);
    const required = apis.filter((api) => api.isRequired).map((api) => api.port);
    this.#directory = directory;
    const { httpFastPath: fastPath, cors: origins } = options.settings;
    this.#global = { host, tls, fastPath, origins, ports: apis, reserved: [...sqlPorts, ...required] };
    this.#publicKey = key === WELL_KNOWN_KEY ? key : undefined;
  }

  readonly addressOf: ApiAddressOf = (api, region) => ({ port: this.#regionPorts.get(region)?.[api] });

  /** How a region should listen. A restarted region asks for the ports that it had. */
  listenOptionsOf(region: string): ApiListenOptions {
    const offset = REGION_PORT_STEP * (1 + (findRegion(this.#directory.state, region)?.place ?? 0));
    const ports = this.#global.ports.map(({ api, port }) => ({
      api,
      port: this.#regionPorts.get(region)?.[api] ?? (port === 0 ? 0 : port + offset),
      isRequired: false,
    }));
    return { ...this.#global, ports };
  }

  /** Records the ports on which a region listens, and those to which the global ports forward. */
  setPorts(region: string, ports: ApiPorts, proxyTargets = ports): void {
    this.#proxyTargets.set(region, proxyTargets);
    this.#regionPorts.set(region, ports);
  }

  /** Opens and closes the listeners of each region of this process together with its SQL listener. */
  alongside(sql: RegionListening): RegionListening {
    return {
      open: async (region, member) => {
        await sql.open(region, member);
        await this.#openRegion(region, member);
      },
      retire: (region) => {
        sql.retire(region);
        this.#closeRegion(region);
      },
    };
  }

  async #openRegion(region: string, member: ServedRegion): Promise<void> {
    if (this.#regionListeners.has(region)) return;
    const listeners = await listenApis(this.listenOptionsOf(region), () => member.apis, {
      onUnserved: (request) => member.slowLog.requests.count(request),
    });
    this.#regionListeners.set(region, listeners);
    this.setPorts(region, listeners.ports);
  }

  #closeRegion(region: string): void {
    void this.#regionListeners.get(region)?.close();
    this.#regionListeners.delete(region);
    this.#regionPorts.delete(region);
  }

  /** Opens the global ports in front of the regions of this process. */
  async openGlobal(deployment: Pick<LocalDeployment, 'route' | 'foremost'>): Promise<void> {
    const { route } = deployment;
    const listeners = await listenApis(this.#global, () => deployment.foremost().apis, {
      onUnserved: (request) => deployment.foremost().slowLog.requests.count(request),
      hold: () => route.hold,
    });
    this.#follow(listeners, route);
  }

  /** Opens the global ports in front of regions that run in processes of their own. */
  async proxyGlobal(admits: (address: string) => boolean, deployment: SupervisedRegions): Promise<void> {
    const { route } = deployment;
    const onRefused = (peer: string): void => {
      if (admits(peer)) deployment.unservedAt(undefined).count(REFUSED_CONNECTION);
    };
    const target = (peer: string) =>
      admits(peer) ? this.#proxyTargets.get(route.region() ?? '') : undefined;
    const handBack = (api: ApiName, port: number): boolean =>
      [...this.#proxyTargets].some(
        ([region, ports]) => ports[api] === port && deployment.endGlobal(region, api),
      );
    this.#follow(await proxyApis(this.#global, target, onRefused, handBack, () => route.hold), route);
  }

  get globalPorts(): ApiPorts {
    return this.#globalListeners?.ports ?? {};
  }

  #follow(listeners: ApiListeners, route: GlobalRoute): void {
    this.#globalListeners = listeners;
    route.onHandover(() => listeners.dropStale());
    this.#unsubscribe = this.#directory.onChange(() => {
      // Begins a handover, even if no client is connected.
      route.region();
      listeners.dropStale();
    });
  }

  /** The connection strings of a region, or else of the global ports. They never hold a secret key. */
  connections(region?: string): ApiConnections {
    const { state } = this.#directory;
    return apiConnections({
      host: urlHost(this.#global.host),
      ports: (region === undefined ? this.#globalListeners?.ports : this.#regionPorts.get(region)) ?? {},
      account: state.id,
      key: this.#publicKey && keysOf(state, this.#publicKey).primary,
      region: givenRegionName(state, region ?? state.foundingRegions[0] ?? ''),
      isGlobal: region === undefined,
      requiresTls: needsTls(this.#global.tls, urlHost(this.#global.host)),
    });
  }

  async close(): Promise<void> {
    this.#unsubscribe?.();
    const all = [this.#globalListeners, ...this.#regionListeners.values()];
    await Promise.all(all.map((listeners) => listeners?.close()));
  }
}
