import type { Origin } from '../../causality/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import { boundedLeaseMs } from './lease-terms.ts';
import type { LevelContext } from './level-context.ts';
import type { Backlog, ReplicationLag } from './replication-lag.ts';

/** At BoundedStaleness, keeps every region within K operations and T seconds of this region's writes. */
export class StalenessBound {
  readonly #context: LevelContext;
  readonly #lag: ReplicationLag;

  constructor(context: LevelContext, lag: ReplicationLag) {
    this.#context = context;
    this.#lag = lag;
  }

  /** The backlog that refuses this region's next write, if any. `head` counts its writes so far. */
  backlog(partition: PartitionNumber, head: number): Backlog | undefined {
    const { kind, members, operationsMax, lagMsMax } = this.#context.demand();
    if (kind !== 'bounded') return undefined;
    for (const origin of members) {
      if (origin === this.#context.self) continue;
      const backlog = this.#lag.backlog(partition, origin, head);
      if (backlog.operations >= operationsMax || backlog.ms >= lagMsMax) return backlog;
    }
    return undefined;
  }

  /** For how many milliseconds `origin` is sure to stay within the bound. */
  grantLease(origin: Origin): number {
    const { operationsMax, lagMsMax } = this.#context.demand();
    // The region has only just become a member, or the bound was lowered.
    if (this.#lag.mostOperations(origin) > operationsMax) return 0;
    return boundedLeaseMs(this.#lag.oldestMs(origin), lagMsMax);
  }
}
