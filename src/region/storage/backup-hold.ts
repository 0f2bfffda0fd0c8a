import type { BlobStore, Lsn, PartitionNumber } from '../../log/index.ts';
import type { Runtime } from '../../runtime/index.ts';

/** A backup that is silent for this long no longer keeps the log from being trimmed. */
const LEASE_MS = 15 * 60_000;
/** The allowed silence once the log has passed its limit. A running backup reports far more often. */
const SILENCE_MS = 5_000;
const SUFFIX = '.hold';

interface Stored {
  /** The revision of the account that the backup has stored. */
  readonly revision: number;
  /** By partition: the last entry that the backup has stored. */
  readonly tails: Readonly<Record<PartitionNumber, Lsn>>;
}

const NOTHING: Stored = { revision: 0, tails: {} };

/** Keeps the log entries that running backups have not copied yet, also across a restart. */
export class BackupHold {
  readonly #runtime: Pick<Runtime, 'monotonicMs'>;
  readonly #blobs: BlobStore;
  readonly #leases = new Map<string, Stored & { readonly untilMs: number }>();

  constructor(runtime: Pick<Runtime, 'monotonicMs'>, blobs: BlobStore) {
    this.#runtime = runtime;
    this.#blobs = blobs;
  }

  /** A backup from before the restart holds everything until it reports again. */
  async load(): Promise<void> {
    const untilMs = this.#runtime.monotonicMs() + LEASE_MS;
    for (const name of await this.#blobs.list()) {
      if (name.endsWith(SUFFIX)) this.#leases.set(name.slice(0, -SUFFIX.length), { untilMs, ...NOTHING });
    }
  }

  get isActive(): boolean {
    return this.#leases.size > 0;
  }

  /** Whether every backup has a partition's own entries up to `lsn`, and the account up to `revision`. */
  allows(partition: PartitionNumber, lsn: Lsn, revision = 0): boolean {
    return this.lacking(partition, lsn, revision).length === 0;
  }

  /** The ids of the backups because of which `allows` is false. */
  lacking(partition: PartitionNumber, lsn: Lsn, revision = 0): string[] {
    return [...this.#leases]
      .filter(([, lease]) => (lease.tails[partition] ?? 0) < lsn || lease.revision < revision)
      .map(([id]) => id);
  }

  /** Ends the leases of the silent backups that lack entries up to `lsn`. Returns whether there were any. */
  async releaseSilent(partition: PartitionNumber, lsn: Lsn): Promise<boolean> {
    const untilMsMin = this.#runtime.monotonicMs() - SILENCE_MS + LEASE_MS;
    const silent = this.lacking(partition, lsn).filter(
      (id) => (this.#leases.get(id)?.untilMs ?? 0) < untilMsMin,
    );
    for (const id of silent) await this.release(id);
    return silent.length > 0;
  }

  /** Begins or extends a lease. Without `stored`, it holds what it held before. */
  async renew(id: string, stored?: Stored): Promise<void> {
    const known = this.#leases.get(id);
    this.#leases.set(id, {
      ...(stored ?? known ?? NOTHING),
      untilMs: this.#runtime.monotonicMs() + LEASE_MS,
    });
    if (known !== undefined) return;
    await this.#blobs.write(id + SUFFIX, 0, Buffer.alloc(0));
    await this.#blobs.sync(id + SUFFIX);
  }

  async release(id: string): Promise<void> {
    if (this.#leases.delete(id)) await this.#blobs.remove(id + SUFFIX);
  }

  /** Ends the expired leases. Returns whether there were any. */
  async expire(): Promise<boolean> {
    const expired = [...this.#leases].filter(([, { untilMs }]) => untilMs < this.#runtime.monotonicMs());
    for (const [id] of expired) await this.release(id);
    return expired.length > 0;
  }
}
