/**
 * What the regions of one process share in place of machines: an in-memory network, and threads for scripts.
 * Injected faults act here: on the links, on each region's clocks, and on single requests.
 */
import { RequestFaults } from '../api/protocol/index.ts';
import type { LocalRegionOptions, RegionAddresses } from '../region/index.ts';
import { LinkConditions } from '../replication/index.ts';
import {
  type AdjustableClocks,
  createAdjustableClocks,
  createLocalNetwork,
  type Network,
} from '../runtime/index.ts';
import { createScriptPool, type ScriptRunner } from '../script/index.ts';

export interface SurroundingsOptions {
  readonly runtime: LocalRegionOptions['runtime'];
  /** One-way, in milliseconds. */
  readonly latencyMs: (from: string, to: string) => number;
  /** Counts a hit of a request fault, and resolves to whether the fault may strike. */
  readonly claim: (id: string) => Promise<boolean>;
}

export class ProcessSurroundings {
  readonly links: LinkConditions;
  readonly requestFaults: RequestFaults;
  /** By region. */
  readonly clocks = new Map<string, AdjustableClocks>();
  readonly #runtime: SurroundingsOptions['runtime'];
  readonly #network: Network;
  readonly #runner: ScriptRunner;

  constructor({ runtime, latencyMs, claim }: SurroundingsOptions) {
    this.#runtime = runtime;
    this.#runner = createScriptPool({ runtime });
    this.links = new LinkConditions({ runtime, latencyMs });
    this.requestFaults = new RequestFaults({ runtime, claim });
    this.#network = createLocalNetwork(runtime);
  }

  /** Gives a new region its clocks and addresses, and returns its options for all that is shared. */
  place(region: string) {
    const clocks = createAdjustableClocks(this.#runtime);
    this.clocks.set(region, clocks);
    return {
      region,
      network: this.links.network(region, this.#network, regionAt),
      listenAddresses: addressesOf(region),
      addressesOf,
      runtime: clocks.runtime,
      runner: this.#runner,
      requestFaults: this.requestFaults,
    };
  }

  close(): void {
    this.#runner.close();
  }
}

function addressesOf(region: string): RegionAddresses {
  return { replication: `${region} replication`, forwarding: `${region} forwarding` };
}

function regionAt(address: string): string {
  return address.replace(/ (replication|forwarding)$/, '');
}
