/**
 * Moves a node's clients to other nodes before it stops. The node serves them all the while.
 *
 * 1. Its probes fail, so load balancers send it no new connection. Each HTTP response ends its connection.
 * 2. When the balancers have noticed, it ends the other protocols' connections, each between two requests.
 */
import { type Runtime, sleep } from '../../runtime/index.ts';

/** Three checks of a balancer such as that of deploy/haproxy.cfg. */
const NOTICE_MS = 1_500;
/** See `QuietClose`. */
const RELEASE_MS = 1_500;

export class Drain {
  hasBegun = false;
  /** Each ends the connections of one account. */
  readonly releases = new Set<() => void>();

  async run(runtime: Runtime): Promise<void> {
    this.hasBegun = true;
    await sleep(runtime, NOTICE_MS);
    for (const release of this.releases) release();
    await sleep(runtime, RELEASE_MS);
  }
}
