import { once } from 'node:events';
import { connect, createServer, type Server, type Socket } from 'node:net';

/** A TCP load balancer. Connections go to the targets in turn, so that a test meets every node. */
export class Balancer {
  readonly #listeners: Server[] = [];
  /** Each client with the address that it was passed to. */
  readonly #clients = new Map<Socket, { host?: string; port: number }>();

  /** Passes connections to `port` of the first of `hosts` that accepts. Returns the port that it listens on. */
  async forward(
    from: { host: string; port: number },
    hosts: () => readonly string[] | Promise<readonly string[]>,
    port: number,
  ): Promise<number> {
    let turn = 0;
    const listener = createServer({ noDelay: true, allowHalfOpen: true }, async (client) => {
      this.#clients.set(client, { port });
      client.on('error', () => undefined).on('close', () => this.#clients.delete(client));
      const all = await hosts();
      const first = turn++ % all.length;
      for (const host of [...all.slice(first), ...all.slice(0, first)])
        if (await this.#join(client, host, port)) return;
      client.destroy();
    });
    this.#listeners.push(listener);
    await once(listener.listen(from), 'listening');
    return listener.address().port;
  }

  get isIdle(): boolean {
    return this.#clients.size === 0;
  }

  drop(isStale: (host: string, port: number) => boolean): void {
    for (const [client, { host, port }] of this.#clients) if (host && isStale(host, port)) client.destroy();
  }

  async close(): Promise<void> {
    const closed = this.#listeners.map((listener) => new Promise((resolve) => listener.close(resolve)));
    for (const client of this.#clients.keys()) client.destroy();
    await Promise.all(closed);
  }

  async #join(client: Socket, host: string, port: number): Promise<boolean> {
    const node = connect({ host, port, noDelay: true, allowHalfOpen: true });
    try {
      await once(node, 'connect');
    } catch {
      return false;
    }
    if (client.destroyed) {
      node.destroy();
      return true;
    }
    this.#clients.set(client, { host, port });
    node.on('error', () => client.destroy());
    client.on('close', () => node.destroy());
    client.pipe(node).pipe(client);
    return true;
  }
}
