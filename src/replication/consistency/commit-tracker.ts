/**
 * Global commits at Strong. The write region commits a write once the quorum set, and every region that may
 * still hold a read lease, has it durably. The other regions learn the commit positions from it.
 *
 * Writes are named by version vectors, so the commit point is the entry-wise minimum of this region's vector
 * and those that the awaited regions have reported. `Quorum` says which regions are awaited, and
 * `CommitPositions` wakes the requests that wait for a commit.
 */
import { type Origin, VersionVector } from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { Lsn, PartitionNumber } from '../../log/index.ts';
import { CommitPositions, type CommitWait } from './commit-positions.ts';
import type { LevelContext } from './level-context.ts';
import { Quorum, type QuorumView } from './quorum.ts';

const NOTHING = new VersionVector();

/** Asks the directory for another quorum set; rejects after a refusal or an unknown outcome. */
export type ChangeQuorum = (expectedEpoch: number, origins: readonly Origin[]) => Promise<unknown>;

/** Tracks partitions only while the account's level is Strong. */
export class CommitTracker {
  readonly #context: LevelContext;
  readonly #changeQuorum: ChangeQuorum;
  readonly #quorum: Quorum;
  readonly #commits = new Map<PartitionNumber, CommitPositions>();
  /** Partitions with writes that await their commit. */
  readonly #pending = new Set<PartitionNumber>();
  /** The writes that this region had when it became the writer: an earlier one may have committed them. */
  readonly #floors = new Map<PartitionNumber, VersionVector>();
  readonly #listeners = new Set<(partition: PartitionNumber) => void>();

  constructor(context: LevelContext, changeQuorum: ChangeQuorum) {
    this.#context = context;
    this.#changeQuorum = changeQuorum;
    this.#quorum = new Quorum(context.self);
  }

  #isStrong(): boolean {
    return this.#context.demand().kind === 'strong';
  }

  /** Adopts the account's quorum set. A new writer assumes that every region may hold a lease. */
  configure(isNewWriter: boolean): void {
    const { members, everybody, quorum } = this.#context.demand();
    if (isNewWriter) this.#quorum.takeOver(everybody, this.#context.nowMs());
    this.#quorum.configure({ members, set: quorum.origins, epoch: quorum.epoch }, this.#context.nowMs());
    this.#recomputePending();
  }

  /** Call it when the write role has moved to or from this region. Commits and waiting requests are kept. */
  changeRole(): void {
    this.#floors.clear();
    if (!this.#context.isWriter()) return;
    for (const [number, positions] of this.#commits) {
      const vector = this.#context.table.get(number)?.vector;
      if (vector === undefined || positions.vector.coversAll(vector)) continue;
      this.#floors.set(number, vector.clone());
      this.recompute(number);
    }
  }

  /** Releases all waiting requests, and at Strong tracks every partition anew. */
  reset(): void {
    for (const number of this.#commits.keys()) this.dropped(number);
    for (const number of this.#context.table.numbers()) this.opened(number);
  }

  /** The child of a split inherits its parent's positions and waiting requests. */
  opened(number: PartitionNumber, parent?: PartitionNumber): void {
    const partition = this.#context.table.get(number);
    if (partition === undefined || !this.#isStrong()) return;
    const inherited = parent === undefined ? undefined : this.#commits.get(parent)?.moveOn();
    this.#commits.set(number, inherited ?? new CommitPositions());
    if (inherited !== undefined) {
      const floor = this.#floors.get(parent ?? number);
      if (floor !== undefined) this.#floors.set(number, floor);
    } else if (this.#context.isWriter()) this.#floors.set(number, partition.vector.clone());
    this.durable(number);
  }

  /** Call it when the partition's log has new durable entries, which then await their commit. */
  durable(number: PartitionNumber): void {
    const positions = this.#commits.get(number);
    const partition = positions && this.#context.table.get(number);
    if (partition === undefined || positions === undefined) return;
    positions.note(partition.tail(), partition.vector, this.#context.nowMs());
    if (positions.waitingSinceMs !== undefined) this.#pending.add(number);
    this.recompute(number);
  }

  dropped(number: PartitionNumber): void {
    this.#commits.get(number)?.release();
    this.#commits.delete(number);
    this.#pending.delete(number);
    this.#floors.delete(number);
  }

  /** Records that `vector` is committed. */
  advance(partition: PartitionNumber, vector: VersionVector): void {
    const positions = this.#commits.get(partition);
    if (positions === undefined || !positions.learn(vector)) return;
    if (positions.waitingSinceMs === undefined) this.#pending.delete(partition);
    const floor = this.#floors.get(partition);
    if (floor !== undefined && positions.vector.coversAll(floor)) this.#floors.delete(partition);
    for (const listener of this.#listeners) listener(partition);
  }

  /** In the write region: commits the writes that all awaited regions have reported. */
  recompute(partition: PartitionNumber): void {
    const { table, reports, demand, isWriter, nowMs } = this.#context;
    if (!this.#isStrong() || !isWriter() || !this.#quorum.isMajority || demand().isFenceDue === true) return;
    let common = table.get(partition)?.vector;
    if (common === undefined) return;
    const rows = reports.rows(partition);
    for (const origin of this.#quorum.waitedFor(nowMs())) common = common.meet(rows.get(origin) ?? NOTHING);
    this.advance(partition, common);
  }

  #recomputePending(): void {
    for (const number of [...this.#pending]) this.recompute(number);
  }

  /** The writes known to be committed; undefined for a partition that is not tracked. */
  committedVector(partition: PartitionNumber): VersionVector | undefined {
    return this.#commits.get(partition)?.vector;
  }

  /** Waits for the commit of the log up to `lsn`; undefined if no wait is needed. */
  wait(partition: PartitionNumber, lsn: Lsn): CommitWait | undefined {
    return this.#commits.get(partition)?.wait(lsn);
  }

  /** Subscribes to advancing commit positions. Returns a function that unsubscribes. */
  onCommitted(listener: (partition: PartitionNumber) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** The length in milliseconds of a read lease for `origin`, during which commits wait for it; or 0. */
  grantLease(origin: Origin): number {
    return this.#quorum.ask(origin, this.#context.nowMs(), this.#view);
  }

  /** Proposes changes of the quorum set. Call it at a steady pace. */
  tick(): void {
    if (!this.#isStrong() || !this.#context.isWriter()) return;
    // A lease that held up a commit may have expired.
    this.#recomputePending();
    // A leader that may have been deposed grants no leases, and does not know what is committed.
    if (!this.#context.mayVouch()) return;
    const proposal = this.#quorum.propose(this.#context.nowMs(), this.#view);
    if (proposal === undefined) return;
    this.#changeQuorum(this.#quorum.epoch, proposal).catch((error: unknown) => {
      // Only a clear refusal proves that the set is unchanged.
      const isOpen = !(error instanceof DatabaseError) || error.code === 'RequestTimeout';
      this.#quorum.withdraw({ isOpen });
    });
  }

  readonly #view: QuorumView = {
    isInStep: (origin) => {
      for (const [partition, positions] of this.#commits) {
        const row = this.#context.reports.rows(partition).get(origin) ?? NOTHING;
        const floor = this.#floors.get(partition);
        if (!row.coversAll(positions.vector) || (floor !== undefined && !row.coversAll(floor))) return false;
      }
      return true;
    },
    holdsUp: (origin, sinceMs) => {
      for (const partition of this.#pending) {
        const positions = this.#commits.get(partition);
        const { waitingSinceMs, waitingFor } = positions ?? {};
        if (waitingSinceMs === undefined || waitingFor === undefined || waitingSinceMs > sinceMs) continue;
        if (!(this.#context.reports.rows(partition).get(origin) ?? NOTHING).coversAll(waitingFor))
          return true;
      }
      return false;
    },
  };
}
