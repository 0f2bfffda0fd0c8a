import type { ClockFault, Fault, Faults } from '../api/management/index.ts';
import { isUsedUp, type RequestRule } from '../api/protocol/index.ts';
import type { LinkFault, ListedLinkFault } from '../replication/index.ts';

/**
 * Applies faults to the regions. Where nodes get the whole list of faults, only `pause` and `resume` are
 * needed.
 */
export interface FaultEffects {
  /** Both resolve when all reachable regions have applied the change. */
  addLinkFault?(fault: LinkFault, id: string): Promise<void>;
  removeLinkFault?(id: string): Promise<void>;
  pause(region: string): void;
  resume(region: string): void;
  /** Applies the sum of the region's clock faults. */
  setClock?(region: string, error: ClockError): Promise<void>;
  setRequestRules?(rules: readonly RequestRule[]): void;
}

/** See AdjustableClocks. */
export interface ClockError {
  readonly skewMs: number;
  readonly ppm: number;
}

export type ListedFault = ReturnType<Faults['list']>[number];

const ID_PREFIX = 'fault-';

/**
 * The injected faults that are active. A region that was paused twice stays paused until both faults are
 * removed.
 */
export class FaultRegistry implements Faults {
  readonly #effects: FaultEffects | undefined;
  readonly #faults = new Map<string, Fault>();
  #lastId = 0;

  /** Without `effects` it only keeps the list. `active` is another registry's list, already in effect. */
  constructor(effects?: FaultEffects, active: readonly ListedFault[] = []) {
    this.#effects = effects;
    for (const { id, fault } of active) {
      this.#faults.set(id, fault);
      this.#lastId = Math.max(this.#lastId, Number(id.slice(ID_PREFIX.length)));
    }
  }

  list(): ListedFault[] {
    return [...this.#faults].map(([id, fault]) => ({ id, fault }));
  }

  async add(fault: Fault): Promise<string> {
    this.#lastId += 1;
    const id = ID_PREFIX + this.#lastId;
    // Pause before recording the fault, because a platform may refuse it.
    if (fault.kind === 'pause') this.#effects?.pause(fault.region);
    this.#faults.set(id, fault);
    if (isClockFault(fault)) await this.#effects?.setClock?.(fault.region, this.clockErrorOf(fault.region));
    else if (fault.kind === 'request') this.#effects?.setRequestRules?.(this.listRequestRules());
    else if (fault.kind !== 'pause') await this.#effects?.addLinkFault?.(fault, id);
    return id;
  }

  async remove(id: string): Promise<boolean> {
    const fault = this.#faults.get(id);
    if (fault === undefined) return false;
    this.#faults.delete(id);
    if (isClockFault(fault)) await this.#effects?.setClock?.(fault.region, this.clockErrorOf(fault.region));
    else if (fault.kind === 'request') this.#effects?.setRequestRules?.(this.listRequestRules());
    else if (fault.kind !== 'pause') await this.#effects?.removeLinkFault?.(id);
    else if (!this.isPaused(fault.region)) this.#effects?.resume(fault.region);
    return true;
  }

  async clear(): Promise<void> {
    await Promise.all([...this.#faults.keys()].map((id) => this.remove(id)));
  }

  /** Removes the faults of a removed region, so that a later region of the same name starts without them. */
  async forget(region: string): Promise<void> {
    for (const [id, fault] of [...this.#faults]) {
      if (!regionsOf(fault).includes(region)) continue;
      // Pauses and clock faults ended with the region, but the remaining regions must undo link faults.
      if (fault.kind === 'pause' || isClockFault(fault)) this.#faults.delete(id);
      else await this.remove(id);
    }
  }

  isPaused(region: string): boolean {
    return [...this.#faults.values()].some((fault) => fault.kind === 'pause' && fault.region === region);
  }

  /** The faults of the links between regions. */
  listLinkFaults(): ListedLinkFault[] {
    return this.list().flatMap(({ id, fault }) =>
      fault.kind === 'pause' || fault.kind === 'request' || isClockFault(fault) ? [] : [{ id, fault }],
    );
  }

  /** Oldest first. A rule that is used up stays listed, so that a test can see that it has struck. */
  listRequestRules(): RequestRule[] {
    return this.list().flatMap(({ id, fault }) => (fault.kind === 'request' ? [{ id, fault }] : []));
  }

  /** Counts a hit of a rule for requests, unless the rule is used up or removed. */
  claim(id: string): 'refused' | 'counted' | 'last' {
    const fault = this.#faults.get(id);
    if (fault?.kind !== 'request' || isUsedUp(fault)) return 'refused';
    const struck = { ...fault, hits: fault.hits + 1 };
    this.#faults.set(id, struck);
    if (!isUsedUp(struck)) return 'counted';
    this.#effects?.setRequestRules?.(this.listRequestRules());
    return 'last';
  }

  clockErrorOf(region: string): ClockError {
    const faults = [...this.#faults.values()].filter(isClockFault).filter((fault) => fault.region === region);
    const sum = (amounts: readonly number[]) => amounts.reduce((total, amount) => total + amount, 0);
    return {
      skewMs: sum(faults.map((fault) => (fault.kind === 'skew' ? fault.ms : 0))),
      ppm: sum(faults.map((fault) => (fault.kind === 'drift' ? fault.ppm : 0))),
    };
  }
}

function regionsOf(fault: Fault): (string | undefined)[] {
  if (fault.kind === 'request') return [fault.match.region];
  return 'region' in fault ? [fault.region] : [fault.from, fault.to];
}

function isClockFault(fault: Fault): fault is ClockFault {
  return fault.kind === 'skew' || fault.kind === 'drift';
}
