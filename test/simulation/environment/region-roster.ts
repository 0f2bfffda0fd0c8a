import { type Directory, findRegion } from '../../../src/account/index.ts';
import type { RegionStatus } from '../../../src/api/management/index.ts';
import { loggerOf } from '../../../src/base/index.ts';
import type { Origin } from '../../../src/causality/index.ts';
import { RegionChanges } from '../../../src/deployment/index.ts';
import {
  type AdmissionOptions,
  awaitAdmission,
  needsCatchingUp,
  type Region,
} from '../../../src/region/index.ts';
import { sleep } from '../../../src/runtime/index.ts';
import type { RegionPower, Succession } from './region-under-test.ts';
import type { SimulatedMachine } from './simulated-runtime.ts';

export interface RegionRosterOptions {
  readonly directory: Directory;
  /** Where the account's server runs. */
  readonly machine: SimulatedMachine;
  /** The time of the simulation, which no machine has. */
  readonly nowMs: () => number;
  /** Takes the region's disk away. */
  readonly lose: (region: string) => void;
  /** The planted mistake: regions are admitted before they know anything. */
  readonly admitsAtOnce: boolean;
}

interface Opened {
  readonly region: Region;
  readonly machine: SimulatedMachine;
  isAdmitted: boolean;
}

/** How long somebody who adds a region waits for it to serve. */
const JOIN_TIMEOUT_MS = 10_000;

/** The regions that run, and what it takes for them to be let in, to join and to leave. */
export class RegionRoster {
  readonly #options: RegionRosterOptions;
  readonly #opened = new Map<string, Opened>();
  readonly #caughtUp = new Map<string, Origin>();
  readonly #admission: Omit<AdmissionOptions, 'runtime'>;
  readonly successions: Succession[] = [];
  #endLast: () => void = () => undefined;

  constructor(options: RegionRosterOptions) {
    this.#options = options;
    const latest = (name: string) => this.#statusOf(name);
    this.#admission = {
      directory: options.directory,
      marks: {
        get: async (name) => this.#caughtUp.get(name),
        set: async (name, origin) => void this.#caughtUp.set(name, origin),
      },
      latest,
      ask: async (name) => latest(name),
    };
    this.#followSuccessions();
  }

  /** By the account, and not by who asked for them: a server may end before it has answered. */
  #followSuccessions(): void {
    const { directory } = this.#options;
    const first = () => directory.state.regions[0]?.name ?? '';
    let from = first();
    directory.onChange(() => {
      if (first() === from) return;
      const isForced = findRegion(directory.state, from)?.phase === 'offline';
      this.successions.push({ from, isForced, atMs: this.#options.nowMs() });
      from = first();
    });
  }

  /** Whether the region's storage life has all that was there when it began. */
  isKnowing(name: string): boolean {
    const { directory, admitsAtOnce } = this.#options;
    if (admitsAtOnce || !needsCatchingUp(directory.state, name)) return true;
    return this.#caughtUp.get(name) === findRegion(directory.state, name)?.origin;
  }

  /** Whether the quorum set is this region and no other: those were taken offline, and are not back in it. */
  isQuorumAlone(name: string): boolean {
    const { state } = this.#options.directory;
    return state.quorum.origins.every((origin) => origin === findRegion(state, name)?.origin);
  }

  /** Resolves when the region, which was just opened, may answer clients. */
  enter(region: Region, machine: SimulatedMachine): Promise<void> {
    this.#opened.set(region.name, { region, machine, isAdmitted: this.isKnowing(region.name) });
    return this.#admit(region.name, machine);
  }

  leave(name: string): void {
    this.#opened.delete(name);
  }

  #statusOf(name: string): RegionStatus | undefined {
    const found = this.#opened.get(name);
    if (found === undefined || found.machine.isPaused) return undefined;
    return { ...found.region.status(), isServing: found.isAdmitted };
  }

  async #admit(name: string, runtime: SimulatedMachine): Promise<void> {
    const found = this.#opened.get(name);
    const isWanted = () => found !== undefined && this.#opened.get(name) === found;
    if (this.#options.admitsAtOnce) await this.#listAtOnce(name);
    else await awaitAdmission({ ...this.#admission, runtime }, name, isWanted);
    if (found === undefined || !isWanted()) return;
    found.isAdmitted = true;
    found.region.admit();
  }

  async #listAtOnce(region: string): Promise<void> {
    const { directory } = this.#options;
    const { phase, origin } = findRegion(directory.state, region) ?? {};
    if (phase !== 'joining' || origin === undefined) return;
    await directory.execute({ kind: 'admitRegion', region, origin });
  }

  /** What was under way before goes no further: the server that was at it has ended. */
  changes(power: RegionPower): RegionChanges {
    const { directory, machine, lose } = this.#options;
    this.#endLast();
    let isOver = false;
    this.#endLast = () => {
      isOver = true;
    };
    const mortal: Pick<Directory, 'state' | 'execute'> = {
      get state() {
        return directory.state;
      },
      execute: (command) => (isOver ? new Promise(() => undefined) : directory.execute(command)),
    };
    return new RegionChanges({
      runtime: machine,
      directory: mortal,
      logger: loggerOf(() => undefined),
      hosts: {
        status: async (name) => this.#statusOf(name),
        clear: async (name) => lose(name),
        join: async (name) => {
          const joining = this.#opened.has(name) ? this.#admit(name, machine) : power.start(name);
          joining.catch(() => undefined);
          await Promise.race([joining, sleep(machine, JOIN_TIMEOUT_MS)]);
        },
        // All regions look at one and the same directory.
        fence: async () => undefined,
        dismiss: (name) => power.takeAway(name),
      },
    });
  }
}
