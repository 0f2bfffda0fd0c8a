import type { HttpHandler } from '../runtime/index.ts';
import type { ApiConnections } from './listeners/connection-strings.ts';

/** A server that has started. */
export interface RunningServer {
  /** Global endpoint, management listener and regional endpoints, as URLs. */
  readonly endpoint: string;
  readonly management: string;
  /** The default account's path in the resource-provider API. */
  readonly resourceId?: string;
  /** The handler behind the management listener, sign-in included. */
  readonly manage?: HttpHandler;
  /** The connection settings for the global port of each API besides SQL. */
  readonly apis: ApiConnections;
  readonly regions: readonly {
    readonly name: string;
    readonly endpoint: string;
    readonly apis: ApiConnections;
  }[];
  /** Regions that stay down because their stored data is damaged or unusable. */
  readonly down: readonly { readonly name: string; readonly reason: string }[];
  /** From the start of the process to the moment when the first request could be answered. */
  readonly readySeconds: number;
  /** Absolute paths of the data directory, and of the certificate that HTTPS clients have to trust. */
  readonly dataPath: string;
  readonly certificatePath: string;
  /** The PEM text of that certificate. */
  readonly trusted: () => string;
  /** Brings back the regions, policies and access rules that the default account had at the start. */
  resetAccount(): Promise<Pick<RunningServer, 'regions'>>;
  /** Finishes requests in flight, makes everything durable and stops. */
  close(): Promise<void>;
}
