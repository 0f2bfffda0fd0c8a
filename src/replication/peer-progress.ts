/**
 * Handles what the other regions (*peers*) tell this one, over sessions in both directions.
 *
 * A *report* says which writes a peer holds durably in one partition, as a version vector. It comes from the
 * peer itself, or is relayed by another. A report that says something new goes to:
 * - `Levels`, which enforces the consistency level: a Strong write may now be committed, and the peer's lag
 *   has shrunk;
 * - `Visibility`, which measures how long this region's writes take to arrive, and the `WritePacer`, which
 *   slows writers while a peer is far behind;
 * - the regions that pull from this one, to which it may be relayed (`onStep`);
 * - garbage collection, which may drop merge state once every region has the writes (`onReport`).
 *
 * A report can also prove that this region's disk was replaced by an older copy. Replication then stops.
 *
 * A region that pulls sends heartbeats. `answer` is the source's side of that exchange, and `answered` the
 * puller's. The exchange measures the round trip, compares wall clocks, and renews the puller's read lease.
 */
import { type Origin, READING_MS_MAX, VersionVector } from '../causality/index.ts';
import type { PartitionNumber } from '../log/index.ts';
import { Visibility } from './consistency/visibility.ts';
import type { Member, Reply } from './pull/pull-link.ts';
import type { Question, Told } from './pull/pull-session.ts';
import { type DiskOutdatedError, lossOf, SentWatermarks } from './pull/sent-watermarks.ts';
import type { SourceSession } from './pull/source-session.ts';
import type { ReplicationOptions } from './replication-options.ts';
import type { PositionRow } from './transport/wire.ts';

interface Hooks {
  readonly members: () => readonly Member[];
  /** A peer's position has advanced. */
  readonly onStep: SourceSession['noteRow'];
  /** Stops all replication. */
  readonly pause: () => void;
}

export class PeerProgress {
  readonly visibility: Visibility;
  /** How many of its own writes this region can have sent. A peer that reports more proves an old disk. */
  readonly told: SentWatermarks;
  readonly #options: ReplicationOptions;
  readonly #hooks: Hooks;

  constructor(options: ReplicationOptions, hooks: Hooks) {
    this.visibility = new Visibility(() => options.runtime.monotonicMs());
    this.told = new SentWatermarks(options.self.origin);
    this.#options = options;
    this.#hooks = hooks;
  }

  /** Records a position of `origin`. `relayedAgeMs` is the report's age; undefined if it came directly. */
  learn({ partition, vector }: PositionRow, origin: Origin, relayedAgeMs?: number): void {
    const { table, onReport, self, levels } = this.#options;
    if (origin === self.origin || table.get(partition) === undefined) return;
    if (!this.#hooks.members().some((member) => member.origin === origin)) return;
    const problem = this.told.problem(partition, origin, vector);
    if (problem !== undefined) {
      this.#giveUpDisk(problem);
      return;
    }
    // This region's own writes that the report confirms for the first time: their count, and the age of the
    // newest.
    const newlyHeld = { count: 0, ms: 0 };
    const onNewlyHeld = (ms: number, count: number) => {
      this.visibility.note(origin, ms, count, relayedAgeMs);
      newlyHeld.count += count;
      newlyHeld.ms = ms;
    };
    if (!levels.reported(partition, origin, vector, onNewlyHeld)) return;
    if (newlyHeld.count > 0) {
      // That age includes the write's way to the peer and the report's way back, which are not lag. The peer
      // of a relayed report may have no measured round trip, so twice the report's age stands in for one.
      const transitMs = Math.max(this.visibility.roundTripMs(origin) ?? 0, 2 * (relayedAgeMs ?? 0));
      const backlog = (table.get(partition)?.vector.get(self.origin) ?? 0) - vector.get(self.origin);
      this.#options.pacer?.confirmed(partition, origin, {
        count: newlyHeld.count,
        lagMs: newlyHeld.ms - transitMs,
        backlog,
      });
    }
    const step = {
      vector,
      atMs: this.#options.runtime.monotonicMs() - (relayedAgeMs ?? this.visibility.wayMs(origin)),
    };
    this.#hooks.onStep(partition, origin, step);
    const row = this.#options.levels.reports.rows(partition).get(origin);
    if (row !== undefined) onReport?.(partition, origin, row);
  }

  /**
   * The writes that `origin` has ever reported. Reports live in memory, but the partition's stored garbage
   * collection horizon names writes that all regions had, and so preserves a lower bound across restarts.
   */
  knownOf(partition: PartitionNumber, origin: Origin): VersionVector {
    // A link may predate a wipe, and the region that answers on it then has a new disk.
    if (this.#options.retired().includes(origin)) return new VersionVector();
    const known = this.#options.levels.reports.known(partition, origin);
    const atHorizon = this.#options.table.get(partition)?.knownOf(origin);
    if (atHorizon !== undefined) known.join(atHorizon);
    return known;
  }

  /**
   * Whether this region still has the writes `known`, which `peer` says that it once reported. If not, its
   * disk is an older copy, and replication pauses.
   */
  isWhole(partition: PartitionNumber, peer: Origin, known: VersionVector): boolean {
    const applied = this.#options.table.get(partition)?.vector;
    const problem = applied && lossOf({ partition, peer, known, applied });
    if (problem !== undefined) this.#giveUpDisk(problem);
    return problem === undefined;
  }

  #giveUpDisk(problem: DiskOutdatedError): void {
    // Writes on an outdated disk would contradict what other regions hold, so stop sending anything.
    this.#hooks.pause();
    this.#options.onFailure(problem);
  }

  /** Takes a source's answer to this region's heartbeat: its clock readings, the round trip, and a lease. */
  answered(source: Origin, { askedAtMs, wallMs, clocks, leaseMs, revision }: Reply): void {
    const roundTripMs = this.#options.runtime.monotonicMs() - askedAtMs;
    // After a long round trip the clock reading is too imprecise: the peer may have been paused meanwhile.
    if (roundTripMs <= READING_MS_MAX) this.#options.clocks?.note(source, wallMs, clocks);
    else this.#options.clocks?.noteLate(wallMs);
    this.visibility.answered(source, { roundTripMs, apparentMs: this.#options.runtime.nowMs() - wallMs });
    if (leaseMs > 0) this.#options.levels.leases.take(source, { askedAtMs, leaseMs, revision });
  }

  /**
   * The answer to a puller's heartbeat: this region's wall clock, the clocks of the other regions that it
   * hears directly (`heardBeside`), and the length of a read lease, which is 0 if it grants none.
   */
  answer(puller: Origin, { roundTripMs }: Question): Told {
    const { runtime, levels, clocks } = this.#options;
    if (roundTripMs >= 0) this.visibility.measured(puller, roundTripMs);
    const lease = { leaseMs: levels.leases.grant(puller), revision: levels.leases.revision };
    return { wallMs: runtime.nowMs(), clocks: clocks?.heardBeside(puller) ?? [], ...lease };
  }
}
