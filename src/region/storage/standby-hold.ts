import type { Lsn, PartitionNumber } from '../../log/index.ts';
import type { Runtime } from '../../runtime/index.ts';

/** A standby that is silent for this long no longer keeps the log from being trimmed. */
const LEASE_MS = 20_000;

export interface StandbyProgress {
  /** The address of the standby's node. */
  readonly standby: string;
  /** For each partition, the last entry that the standby no longer needs. It needs all of any other's log. */
  readonly applied: readonly (readonly [PartitionNumber, Lsn])[];
}

/**
 * Keeps the log entries that the shard's standbys have not applied yet. A standby that a trim overtakes must
 * load a checkpoint, and could be overtaken again during each load.
 */
export class StandbyHold {
  readonly #runtime: Pick<Runtime, 'monotonicMs'>;
  readonly #leases = new Map<string, { applied: Map<PartitionNumber, Lsn>; untilMs: number }>();

  constructor(runtime: Pick<Runtime, 'monotonicMs'>) {
    this.#runtime = runtime;
  }

  renew({ standby, applied }: StandbyProgress): void {
    this.#leases.set(standby, { applied: new Map(applied), untilMs: this.#runtime.monotonicMs() + LEASE_MS });
  }

  /** The addresses of the standbys that still need entries up to `lsn`. */
  lacking(partition: PartitionNumber, lsn: Lsn): string[] {
    const nowMs = this.#runtime.monotonicMs();
    for (const [standby, { untilMs }] of this.#leases) if (untilMs < nowMs) this.#leases.delete(standby);
    return [...this.#leases].flatMap(([standby, { applied }]) =>
      (applied.get(partition) ?? 0) < lsn ? standby : [],
    );
  }
}
