/** The HTTP ports that `orrery start` opens for one account in its own process. */
import type { Logger } from '../../base/index.ts';
import type { StartOptions } from '../../config/index.ts';
import { listenHttpApi, listenSql } from '../../deployment/index.ts';
import type { HttpHandler, HttpListener, HttpListenOptions, Runtime } from '../../runtime/index.ts';
import type { ServerCertificate } from './certificates.ts';

interface HttpPortsOptions {
  readonly runtime: Runtime;
  readonly logger: Logger;
  readonly flags: Pick<StartOptions, 'host' | 'settings' | 'emulator'>;
  /** The account's name, unless it is the default account. */
  readonly tenant: string | undefined;
}

interface Port extends Pick<HttpListenOptions, 'port' | 'handler' | 'refuse'> {
  readonly tls: ServerCertificate;
}

export class HttpPorts {
  readonly #options: HttpPortsOptions;
  readonly #common: Pick<HttpListenOptions, 'host' | 'fastPath'>;
  readonly #listeners: HttpListener[] = [];

  constructor(options: HttpPortsOptions) {
    this.#options = options;
    this.#common = { host: options.flags.host, fastPath: options.flags.settings.httpFastPath };
  }

  /** Opens exactly this port of the NoSQL API. The caller must close it. */
  bindSql(port: Port): Promise<HttpListener> {
    const allowsPlain = this.#options.flags.emulator?.protocol === 'http';
    const { regionHosts } = this.#options.flags.settings;
    return listenSql(this.#options, { ...this.#common, ...port, allowsPlain, regionHosts });
  }

  /** Opens a port of the NoSQL API until `close`. A tenant takes a free port if it cannot have this one. */
  openSql(port: Port): Promise<HttpListener> {
    const { tenant } = this.#options;
    return this.#open((one) => this.bindSql(one), port, tenant && `the account ${tenant}`);
  }

  /** Opens the management port until `close`. In place of the emulator, it may take a free port instead. */
  openManagement(port: Port): Promise<HttpListener> {
    const bind = (one: Port) => listenHttpApi('management', { ...this.#common, ...one });
    return this.#open(bind, port, this.#options.flags.emulator && 'the console');
  }

  /** Closes all listeners at once, so that none accepts new clients while another waits for its own. */
  async close(): Promise<void> {
    await Promise.all(this.#listeners.map((listener) => listener.close()));
  }

  /** With `movableOwner`, which the warning names, a port that cannot be bound is replaced by a free one. */
  async #open(
    bind: (port: Port) => Promise<HttpListener>,
    wanted: Port,
    movableOwner: string | undefined,
  ): Promise<HttpListener> {
    const listener = await bind(wanted).catch((error: unknown) => {
      if (movableOwner === undefined) throw error;
      this.#options.logger.warn(`${movableOwner} cannot have port ${wanted.port}, and takes a free one`);
      return bind({ ...wanted, port: 0 });
    });
    this.#listeners.push(listener);
    return listener;
  }
}

/** Lends `use` a plain NoSQL endpoint on loopback, since the client rules may keep it off the others. */
export async function withLocalEndpoint(
  tls: ServerCertificate,
  handler: HttpHandler,
  use: (endpoint: string) => Promise<void>,
): Promise<void> {
  const host = '127.0.0.1';
  const listener = await listenHttpApi('sql', { host, port: 0, handler, tls, allowsPlain: true });
  await use(`http://${host}:${listener.port}/`).finally(() => listener.close());
}
