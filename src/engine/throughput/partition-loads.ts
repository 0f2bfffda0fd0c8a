/**
 * Measures each partition's request units per second and its size. The balancer uses them to decide which
 * partitions to split, or to move to another shard.
 */
import type { PartitionKey } from '../../resource/index.ts';
import type { ResultHead } from '../messages.ts';

/** A partition's part in its shard's work and size, in one region. */
export interface PartitionLoad {
  readonly containerRid: string;
  readonly partitionId: string;
  /** Request units per second since the previous reading. */
  readonly rate: number;
  /**
   * The part of `rate` from operations whose partition key differs from that of the operation before. It is
   * near 0 if one key takes all the load, which no split can divide.
   */
  readonly spreadRate: number;
  readonly bytes: number;
}

interface Tally {
  units: number;
  spreadUnits: number;
  lastKey: unknown;
}

/** Counts the request units of each partition, for the balancer. */
export class PartitionLoads {
  /** By container rid, then by partition id. */
  #tallies = new Map<string, Map<string, Tally>>();
  #sinceMs: number;

  constructor(nowMs: number) {
    this.#sinceMs = nowMs;
  }

  add({ containerRid, rangeId, charge }: ResultHead, key: PartitionKey | undefined): void {
    let tallies = this.#tallies.get(containerRid);
    if (tallies === undefined) {
      tallies = new Map();
      this.#tallies.set(containerRid, tallies);
    }
    let tally = tallies.get(rangeId);
    if (tally === undefined) {
      tally = { units: 0, spreadUnits: 0, lastKey: undefined };
      tallies.set(rangeId, tally);
    }
    const first = key?.[0];
    tally.units += charge;
    if (first === undefined || first !== tally.lastKey) tally.spreadUnits += charge;
    tally.lastKey = first;
  }

  forget(containerRid: string): void {
    this.#tallies.delete(containerRid);
  }

  /** The loads of these partitions since the previous call, without those that are idle and empty. */
  take(nowMs: number, partitions: readonly Omit<PartitionLoad, 'rate' | 'spreadRate'>[]): PartitionLoad[] {
    const [tallies, seconds] = [this.#tallies, Math.max(1, (nowMs - this.#sinceMs) / 1000)];
    this.#tallies = new Map();
    this.#sinceMs = nowMs;
    return partitions.flatMap((one) => {
      const { units = 0, spreadUnits = 0 } = tallies.get(one.containerRid)?.get(one.partitionId) ?? {};
      return units + one.bytes === 0
        ? []
        : { ...one, rate: units / seconds, spreadRate: spreadUnits / seconds };
    });
  }
}
