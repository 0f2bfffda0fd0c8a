/** What a server needs of regions that run as its child processes. `cluster/machine` provides it. */
import type { Directory } from '../account/index.ts';
import type { Deployment } from '../api/management/index.ts';
import type { ApiName } from '../api/protocol/index.ts';
import type { Logger } from '../base/index.ts';
import type { StartOptions } from '../config/index.ts';
import type { ApiListenOptions, ApiPorts, GlobalRoute } from '../deployment/index.ts';
import type { RequestCounter } from '../monitor/index.ts';
import type { DataDirectory } from '../region/index.ts';
import type { Disk, HttpHandler, HttpListener, Runtime } from '../runtime/index.ts';

export interface SupervisedRegionsOptions {
  readonly runtime: Runtime;
  readonly disk: Disk;
  readonly logger: Logger;
  readonly directory: Directory;
  readonly data: DataDirectory;
  readonly flags: StartOptions;
  readonly tls: ApiListenOptions['tls'];
  /** See RegionChangesOptions. */
  readonly placesMax: number | undefined;
  /** The port of a region's NoSQL API; 0 for any free one. */
  readonly portOf: (region: string) => number;
  readonly apisOf: (region: string) => ApiListenOptions;
  /** The server's global ports forward to `globalApiPorts`. */
  readonly onListening: (region: string, apiPorts: ApiPorts, globalApiPorts: ApiPorts) => void;
  /** Opens a listener of the NoSQL API in the server's own process. */
  readonly listenAt: (port: number, handle: HttpHandler) => Promise<HttpListener>;
}

export interface SupervisedRegions extends Deployment {
  /** @throws RegionDamagedError when no region can be used. Otherwise a damaged region just stays down. */
  open(): Promise<void>;
  /** The regions' ports, by priority. With `--port 0`, a region that has never listened has none. */
  places(): { readonly name: string; readonly port: number }[];
  readonly route: GlobalRoute;
  /** The port of the region to which `route` leads. */
  foremostPort(): number | undefined;
  /** Tells a region to end the connections of an API's global port. False if it is down or paused. */
  endGlobal(region: string, api: ApiName): boolean;
  /** The server's counter of unserved requests for the region on `port`, or else for the first region. */
  unservedAt(port: number | undefined): RequestCounter;
  close(): Promise<void>;
}
