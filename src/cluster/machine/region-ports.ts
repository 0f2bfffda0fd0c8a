/** The NoSQL port of each region. A region keeps its port while it is down, and a fallback listens on it. */
import type { SupervisedRegionsOptions } from '../../server/index.ts';
import { FallbackListeners } from './fallback-listeners.ts';

export class RegionPorts {
  readonly fallbacks: FallbackListeners;
  readonly #options: SupervisedRegionsOptions;
  readonly #needsFallback: (region: string) => boolean;
  readonly #ports = new Map<string, number>();
  /** The ports of removed regions. One that returns, and has no fixed port, takes its own again. */
  readonly #formerPorts = new Map<string, number>();

  constructor(options: SupervisedRegionsOptions, needsFallback: (region: string) => boolean) {
    this.fallbacks = new FallbackListeners({ ...options, portOf: (region) => this.#ports.get(region) });
    this.#options = options;
    this.#needsFallback = needsFallback;
  }

  /** 0 for any free one. */
  of(region: string): number {
    return this.#ports.get(region) ?? (this.#options.portOf(region) || this.#formerPorts.get(region) || 0);
  }

  keep(region: string, port: number): void {
    if (port !== 0) this.#ports.set(region, port);
  }

  forget(region: string): void {
    this.#formerPorts.set(region, this.#ports.get(region) ?? 0);
    this.#ports.delete(region);
  }

  /** Opens fallback listeners on the ports of a region that has no process. */
  async turnAway(region: string): Promise<void> {
    const port = this.#ports.get(region);
    if (port === undefined || !this.#needsFallback(region)) return;
    await this.fallbacks.open(region, port, this.#options.apisOf(region));
  }
}
