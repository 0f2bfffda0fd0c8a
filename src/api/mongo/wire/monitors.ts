/**
 * Makes drivers give up their pooled connections without failing a command. A driver does that when it loses
 * the connection of its *monitor*, over which it streams `hello`. It lets the running commands finish. To
 * close a pooled connection instead could meet a command in transit, and no driver repeats a `getMore`.
 *
 * A load balancer may have sent the monitor to any node, and hides the client's address. So all nodes end the
 * monitors that may be the client's: those that have its `appName`, and are older than its connection.
 */
import { type Runtime, sleep } from '../../../runtime/index.ts';
import type { Client } from '../client.ts';
import type { RegionNodes } from '../nodes/region-nodes.ts';

interface Monitor {
  readonly openedMs: number;
  close(): void;
}

/** By `appName`: the age of its youngest connection that has to go. */
type Ages = Map<string | undefined, number>;

/** How long a driver gets to notice the loss of its monitor. */
const NOTICE_MS = 100;

export class Monitors {
  readonly open = new Map<Client, Monitor>();
  readonly #runtime: Runtime;
  readonly #nodes: RegionNodes;
  /** The connections that are released in one turn share a message. */
  #next: { readonly ages: Ages; readonly done: Promise<void> } | undefined;

  constructor(runtime: Runtime, nodes: RegionNodes) {
    this.#runtime = runtime;
    this.#nodes = nodes;
  }

  /** Resolves when the driver of a connection should have stopped using it. */
  dismiss({ appName }: Client, openedMs: number): Promise<void> {
    this.#next ??= { ages: new Map(), done: sleep(this.#runtime, 0).then(() => this.#send()) };
    const { ages, done } = this.#next;
    ages.set(appName, Math.min(ages.get(appName) ?? Infinity, this.#runtime.monotonicMs() - openedMs));
    return done;
  }

  async #send(): Promise<void> {
    const ages: Ages = this.#next?.ages ?? new Map();
    this.#next = undefined;
    this.end(ages);
    await this.#nodes.ask({ kind: 'endMonitors', ages }, this.#nodes.others, 2 * NOTICE_MS);
    await sleep(this.#runtime, NOTICE_MS);
  }

  end(ages: Ages): void {
    const nowMs = this.#runtime.monotonicMs();
    for (const [{ appName }, monitor] of this.open)
      if (nowMs - monitor.openedMs >= (ages.get(appName) ?? Infinity)) monitor.close();
  }
}
