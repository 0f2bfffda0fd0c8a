/**
 * Moves a node's clients to other nodes before it stops. The node serves them all the while.
 *
 * 1. Its probes fail, so load balancers send it no new connection. Each HTTP response ends its connection.
 * 2. When the balancers have noticed, it ends the other protocols' connections, each between two requests.
 * 3. After it has handed over its shards, it answers other nodes until they have heard of that. A write that
 *    met a closed channel would have an unknown outcome.
 */
import { type Runtime, sleep } from '../../runtime/index.ts';

/** Three checks of a balancer such as that of deploy/haproxy.cfg. */
const NOTICE_MS = 1_500;
const LINGER_MS = 500;

export class Drain {
  hasBegun = false;
  /** Each ends the connections of one account, and resolves when its clients have left. */
  readonly releases = new Set<() => Promise<unknown>>();

  async run(runtime: Runtime): Promise<void> {
    this.hasBegun = true;
    await sleep(runtime, NOTICE_MS);
    await Promise.all([...this.releases].map((release) => release()));
  }

  async linger(runtime: Runtime): Promise<void> {
    if (this.hasBegun) await sleep(runtime, LINGER_MS);
  }
}
