/** The workload and the verdict that the simulated and the real cluster share. */
import { expect } from 'vitest';
import { linearizabilityViolation, type RegisterOperation } from '../checkers/register-history.ts';
import { type Addition, checkSet } from '../checkers/set-history.ts';

/** Status 0 means that no response came. */
export interface ItemClient {
  upsert(item: { id: string; value?: number }): Promise<number>;
  read(id: string): Promise<{ status: number; value?: number }>;
  /** Whether the node has passed this client's last request on to another region. */
  wasPassedOn?(): boolean;
}

/** Statuses that promise that a write had no effect. */
export const REFUSALS = [403, 404, 429, 503];

/**
 * Unique items, none of which may be lost, and registers. A register of one region is linearizable over
 * all of its nodes; at Strong, one register is over all regions.
 */
export class ClusterHistory {
  readonly additions: Addition[] = [];
  readonly registers: RegisterOperation[] = [];
  readonly acknowledged: { region: string; startMs: number; endMs: number }[] = [];
  readonly statuses = new Set<number>();
  readonly #nowMs: () => number;
  #lastValue = 0;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  /** `draw` is uniform in [0, 1). */
  async step(client: ItemClient, region: string, scope: string, draw: number): Promise<void> {
    // Several keys: a read of a stale leader shows nothing while a write to its key hangs there.
    const key = `${scope}-${Math.floor(draw * 1e6) % 4}`;
    const startMs = this.#nowMs();
    if (draw < 0.5) {
      const { status, value } = await client.read(key);
      this.statuses.add(status);
      const isVoid = (status !== 200 && status !== 404) || client.wasPassedOn?.() === true;
      this.registers.push({ key, kind: 'read', region, startMs, endMs: this.#nowMs(), value, isVoid });
      return;
    }
    const value = ++this.#lastValue;
    const id = draw < 0.75 ? key : `element-${value}`;
    const status = await client.upsert({ id, value });
    this.statuses.add(status);
    const isDone = status === 200 || status === 201;
    const isVoid = REFUSALS.includes(status);
    const endMs = isDone || isVoid ? this.#nowMs() : Number.POSITIVE_INFINITY;
    if (isDone) this.acknowledged.push({ region, startMs, endMs });
    // Another region's write takes effect here when it arrives, if it wins.
    const latestMs = isDone && client.wasPassedOn?.() ? Number.POSITIVE_INFINITY : endMs;
    if (id === key)
      this.registers.push({ key, kind: 'write', region, startMs, endMs: latestMs, value, isVoid });
    else this.additions.push({ element: id, isAcknowledged: isDone || isVoid ? isDone : undefined });
  }

  /** The first acknowledged write of a region that began after `sinceMs`. */
  firstWrite(region: string, sinceMs: number) {
    return this.acknowledged.find((write) => write.region === region && write.startMs > sinceMs);
  }

  /** `views`: every item of each region, after the regions had time to converge. */
  check(views: { id: string; value: number }[][]): void {
    const [first, ...others] = views.map((items) => items.map(({ id, value }) => `${id}=${value}`).sort());
    for (const other of others) expect(other, 'the regions converge').toEqual(first);
    const elements = views[0].map(({ id }) => id).filter((id) => id.startsWith('element-'));
    expect(checkSet(this.additions, elements)).toMatchObject({ lost: [], unexpected: [], duplicated: [] });
    expect(linearizabilityViolation(this.registers), 'linearizability').toBeUndefined();
    expect([...this.statuses].filter((status) => ![0, 200, 201, 408, ...REFUSALS].includes(status))).toEqual(
      [],
    );
  }
}
