import { demandManagement, ManagementError, type ManagementTarget } from '../management-client.ts';
import { CommandError } from '../terminal.ts';
import type { Fault, Orrery } from './types.d.ts';

/** The faults of one `start()`. The server forgets a healed rule, so this keeps its hits. */
export class InjectedFaults {
  readonly #target: ManagementTarget;
  readonly #activeRules = new Set<string>();
  readonly #finalHits = new Map<string, number>();

  constructor(target: ManagementTarget) {
    this.#target = target;
  }

  async add(fault: Fault): Promise<Awaited<ReturnType<Orrery['fault']>>> {
    const { id } = (await demandManagement(this.#target, 'POST', '/faults', fault)) as { id: string };
    if (fault.kind === 'request') this.#activeRules.add(id);
    return {
      id,
      hits: async () => (fault.kind === 'request' ? this.#hits(id) : 0),
      heal: () => this.#heal(id),
    };
  }

  async quiesce(options: object = {}): Promise<void> {
    await Promise.all([...this.#activeRules].map((id) => this.#heal(id)));
    await demandManagement(this.#target, 'POST', '/faults/quiesce', options);
  }

  async #hits(id: string): Promise<number> {
    const list = async () =>
      (await demandManagement(this.#target, 'GET', '/faults')) as { id: string; hits?: number }[];
    const hits = this.#finalHits.get(id) ?? (await list()).find((one) => one.id === id)?.hits;
    if (hits === undefined) throw new CommandError(`orrery: ${id} has been healed by another caller`);
    return hits;
  }

  async #heal(id: string): Promise<void> {
    try {
      const { hits } = (await demandManagement(this.#target, 'DELETE', `/faults/${id}`)) as { hits?: number };
      if (hits !== undefined) this.#finalHits.set(id, hits);
    } catch (error) {
      const isHealed = error instanceof ManagementError && error.status === 404;
      if (!isHealed) throw error;
    }
    this.#activeRules.delete(id);
  }
}
