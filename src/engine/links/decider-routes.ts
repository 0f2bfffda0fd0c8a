/**
 * The ways from one shard to its copies in other regions. While the direct link is silent, a call takes a
 * *detour* through a third region, the *relay*, as replication does. A relay may itself take a detour.
 *
 * A relay is used only after a heartbeat has returned through it, so that a call to a region that is down is
 * not sent, and has no unknown outcome. Each call also tries to open the direct link again.
 */
import type { Channel, Runtime } from '../../runtime/index.ts';
import { DeciderLink, HEARTBEAT } from './decider-link.ts';
import type { Outcome } from './questions.ts';

interface DeciderRoutesOptions {
  readonly runtime: Runtime;
  readonly region: string;
  readonly connect: (region: string) => Promise<Channel>;
  /** The regions that can be relays now. */
  readonly relays: () => readonly string[];
}

/** Asks the receiver to pass `question` on. The answer is `Sent`. */
export interface RelayedCall {
  readonly kind: 'relay';
  readonly to: string;
  /** The regions that the call has come through, to which it must not return. */
  readonly passed: readonly string[];
  readonly question: object;
}

/** See `DeciderLink.call`. */
export type Sent = Outcome | 'unreached' | 'unknown';

interface Probe {
  readonly isFound: Promise<boolean>;
  /** When the same relay may be asked again, on the monotonic clock. */
  dueMs: number;
}

/** How long a direct connection may take before detours are tried. */
export const PATIENCE_MS = 500;
const PROBE_PAUSE_MS = 250;
const NONE: readonly string[] = [];

export class DeciderRoutes {
  readonly #options: DeciderRoutesOptions;
  readonly #links = new Map<string, DeciderLink>();
  /** The relay for each region. */
  readonly #detours = new Map<string, string>();
  /** By region and relay. */
  readonly #probes = new Map<string, Probe>();
  #isClosed = false;

  constructor(options: DeciderRoutesOptions) {
    this.#options = options;
  }

  isLinked(region: string): boolean {
    return this.#links.get(region)?.isHealthy === true;
  }

  hasDetour(region: string): boolean {
    return !this.isLinked(region) && this.#relayTo(region, NONE) !== undefined;
  }

  async call(region: string, question: object, passed = NONE): Promise<Sent> {
    if (this.#isClosed) return 'unreached';
    const direct = this.#link(region);
    if (direct.isConnecting && this.#relayTo(region, passed) === undefined)
      await this.#awaitEither(direct, region, passed);
    if (direct.isHealthy) {
      this.#detours.delete(region);
      return direct.call<Outcome>(question);
    }
    const relay = this.#relayTo(region, passed);
    if (relay === undefined) {
      // The caller tries again in a moment.
      this.#search(region, passed);
      return 'unreached';
    }
    const sent = await this.#through(relay, region, question, passed);
    if (typeof sent !== 'object' && this.#detours.get(region) === relay) this.#detours.delete(region);
    return sent;
  }

  /** Finds out how later calls can reach the region. */
  explore(region: string): void {
    if (!this.isLinked(region)) void this.call(region, HEARTBEAT);
  }

  close(): void {
    this.#isClosed = true;
    for (const link of [...this.#links.values()]) link.close();
  }

  #link(region: string): DeciderLink {
    const { runtime, connect } = this.#options;
    let link = this.#links.get(region);
    if (link === undefined) {
      const onClosed = (): boolean => this.#links.delete(region);
      link = new DeciderLink({ runtime, connect: () => connect(region), onClosed });
      this.#links.set(region, link);
    }
    return link;
  }

  #relayTo(region: string, passed: readonly string[]): string | undefined {
    const relay = this.#detours.get(region);
    return relay !== undefined && this.isLinked(relay) && !passed.includes(relay) ? relay : undefined;
  }

  /** Resolves when the direct link has opened or failed, or a detour is found. */
  #awaitEither(direct: DeciderLink, region: string, passed: readonly string[]): Promise<void> {
    return new Promise((resolve) => {
      const cancel = this.#options.runtime.after(PATIENCE_MS, () => {
        for (const probe of this.#search(region, passed))
          void probe.isFound.then((isFound) => isFound && resolve());
      });
      void direct.settled.then(cancel).then(resolve);
    });
  }

  /** Sends a heartbeat through each relay. The first that returns gives the detour. */
  #search(region: string, passed: readonly string[]): Probe[] {
    const { runtime, region: here, relays } = this.#options;
    const others = relays().filter((one) => one !== here && one !== region && !passed.includes(one));
    return (this.#isClosed ? NONE : others).map((relay) => {
      const name = JSON.stringify([region, relay]);
      const last = this.#probes.get(name);
      if (last !== undefined && runtime.monotonicMs() < last.dueMs) return last;
      const isFound = this.#through(relay, region, HEARTBEAT, passed).then((sent) => {
        probe.dueMs = runtime.monotonicMs() + PROBE_PAUSE_MS;
        if (typeof sent !== 'object') return false;
        if (this.#relayTo(region, NONE) === undefined) this.#detours.set(region, relay);
        return true;
      });
      const probe: Probe = { isFound, dueMs: Infinity };
      this.#probes.set(name, probe);
      return probe;
    });
  }

  async #through(relay: string, to: string, question: object, passed: readonly string[]): Promise<Sent> {
    const call: RelayedCall = { kind: 'relay', to, passed: [...passed, this.#options.region], question };
    const outcome = await this.#link(relay).call<Outcome>(call);
    if (typeof outcome !== 'object') return outcome;
    return 'answer' in outcome ? (outcome.answer as Sent) : 'unknown';
  }
}
