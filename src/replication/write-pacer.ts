import { assert } from '../base/index.ts';
import type { Origin } from '../causality/index.ts';
import type { PartitionNumber } from '../log/index.ts';
import type { Cancel, Runtime } from '../runtime/index.ts';

/** A region is behind when it confirms writes this long after they were made, beyond the round trip. */
const LAG_MS = 2_000;
/** A region that lacks fewer writes than this is late for another reason than their number. */
const BACKLOG_MIN = 32;
/** A region that has confirmed nothing for this long is down, cut off or stuck. Slowing would not help it. */
const SILENCE_MS = 2_000;
/** The same for one partition while the region confirms others. An overloaded region serves them in turn. */
const PARTITION_SILENCE_MS = 10_000;
/** New writes admitted for each one that a lagging region confirms. The share falls as its lag grows. */
const SHARE = { max: 0.9, min: 0.5 };

/** What one report of a region confirms of this region's writes to a partition. */
export interface Confirmation {
  readonly count: number;
  /** How long the newest of them took to get there, less the delay of the links. */
  readonly lagMs: number;
  /** How many writes the region still lacks. */
  readonly backlog: number;
}

interface Lane {
  /** The regions that are behind: how many more writes each allows, and when it last confirmed any. */
  readonly behind: Map<Origin, { credit: number; heardAtMs: number }>;
  /** In the order of arrival. */
  readonly waiting: Set<() => void>;
}

/**
 * Slows a partition's writers to the pace of the slowest region that receives their writes (decision 182).
 * Only confirmations start and sustain that, so a region that receives nothing slows nobody. A write is never
 * refused, and waits for at most `waitMsMax`.
 */
export class WritePacer {
  readonly #runtime: Pick<Runtime, 'after' | 'monotonicMs'>;
  readonly #waitMsMax: number;
  readonly #lanes = new Map<PartitionNumber, Lane>();
  /** When each region last confirmed a write of any partition. Kept up only while there are lanes. */
  readonly #heardAtMs = new Map<Origin, number>();
  /** How many writes have had to wait. */
  delayed = 0;

  constructor(runtime: Pick<Runtime, 'after' | 'monotonicMs'>, waitMsMax: number) {
    this.#runtime = runtime;
    this.#waitMsMax = waitMsMax;
  }

  confirmed(partition: PartitionNumber, origin: Origin, { count, lagMs, backlog }: Confirmation): void {
    const isBehind = lagMs > LAG_MS && backlog >= BACKLOG_MIN;
    if (isBehind || this.#lanes.size > 0) this.#heardAtMs.set(origin, this.#runtime.monotonicMs());
    if (!isBehind && !this.#lanes.has(partition)) return;
    const lane: Lane = this.#lanes.get(partition) ?? { behind: new Map(), waiting: new Set() };
    this.#lanes.set(partition, lane);
    if (isBehind) {
      const share = Math.max(SHARE.min, (SHARE.max * LAG_MS) / lagMs);
      const credit = (lane.behind.get(origin)?.credit ?? 0) + share * count;
      lane.behind.set(origin, { credit, heardAtMs: this.#runtime.monotonicMs() });
    } else lane.behind.delete(origin);
    this.#release(partition, lane);
  }

  /**
   * Admits one write: undefined if it may begin now, and otherwise resolves when it may. The wait counts from
   * `requestedAtMs`, because the writes of a bulk request share one timeout.
   */
  admit(partition: PartitionNumber, requestedAtMs?: number): Promise<void> | undefined {
    const lane = this.#lanes.get(partition);
    if (lane === undefined) return undefined;
    this.#release(partition, lane);
    if (takeCredit(lane)) return undefined;
    const nowMs = this.#runtime.monotonicMs();
    const waitMs = this.#waitMsMax - (nowMs - (requestedAtMs ?? nowMs));
    if (waitMs <= 0) return undefined;
    this.delayed++;
    return new Promise((resolve) => {
      const goOn = (): void => {
        lane.waiting.delete(goOn);
        cancel();
        resolve();
      };
      const cancel: Cancel = this.#runtime.after(waitMs, goOn);
      lane.waiting.add(goOn);
    });
  }

  /** Whether `admit` may make a write wait. */
  isPacing(partition: PartitionNumber): boolean {
    return this.#lanes.has(partition);
  }

  dropped(partition: PartitionNumber): void {
    for (const goOn of this.#lanes.get(partition)?.waiting ?? []) goOn();
    this.#lanes.delete(partition);
  }

  #release(partition: PartitionNumber, lane: Lane): void {
    const nowMs = this.#runtime.monotonicMs();
    for (const [origin, { heardAtMs }] of lane.behind) {
      const isSilent = nowMs - (this.#heardAtMs.get(origin) ?? heardAtMs) > SILENCE_MS;
      if (isSilent || nowMs - heardAtMs > PARTITION_SILENCE_MS) lane.behind.delete(origin);
    }
    for (const goOn of lane.waiting) {
      if (!takeCredit(lane)) return;
      goOn();
    }
    if (lane.behind.size > 0) return;
    assert(lane.waiting.size === 0, 'no write waits while no region is behind');
    this.#lanes.delete(partition);
  }
}

function takeCredit({ behind }: Lane): boolean {
  for (const { credit } of behind.values()) if (credit < 1) return false;
  for (const region of behind.values()) region.credit--;
  return true;
}
