/**
 * What this region has learned of its peers, from sessions in both directions: their positions, their round
 * trips, their clocks, and the leases that they grant.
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
    const seen = { count: 0, ms: 0 };
    const onSeen = (ms: number, count: number) => {
      this.visibility.note(origin, ms, count, relayedAgeMs);
      seen.count += count;
      seen.ms = ms;
    };
    if (!levels.reported(partition, origin, vector, onSeen)) return;
    if (seen.count > 0) {
      const linksMs = Math.max(this.visibility.roundTripMs(origin) ?? 0, 2 * (relayedAgeMs ?? 0));
      const backlog = (table.get(partition)?.vector.get(self.origin) ?? 0) - vector.get(self.origin);
      this.#options.pacer?.confirmed(partition, origin, {
        count: seen.count,
        lagMs: seen.ms - linksMs,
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
   * The writes that `origin` has ever reported. The garbage collection horizon keeps some across restarts.
   */
  knownOf(partition: PartitionNumber, origin: Origin): VersionVector {
    // A link may predate a wipe, and the region that answers on it then has a new disk.
    if (this.#options.retired().includes(origin)) return new VersionVector();
    const known = this.#options.levels.reports.known(partition, origin);
    const restedOn = this.#options.table.get(partition)?.knownOf(origin);
    if (restedOn !== undefined) known.join(restedOn);
    return known;
  }

  /** Whether this region still has all that it once reported to `peer`. If not, replication pauses. */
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

  answered(source: Origin, { askedAtMs, wallMs, clocks, leaseMs, revision }: Reply): void {
    const roundTripMs = this.#options.runtime.monotonicMs() - askedAtMs;
    // After a long round trip the clock reading is too imprecise: the peer may have been paused meanwhile.
    if (roundTripMs <= READING_MS_MAX) this.#options.clocks?.note(source, wallMs, clocks);
    else this.#options.clocks?.noteLate(wallMs);
    this.visibility.answered(source, { roundTripMs, apparentMs: this.#options.runtime.nowMs() - wallMs });
    if (leaseMs > 0) this.#options.levels.leases.take(source, { askedAtMs, leaseMs, revision });
  }

  /** Answers a puller's periodic question with this region's clock and a lease. */
  answer(puller: Origin, { roundTripMs }: Question): Told {
    const { runtime, levels, clocks } = this.#options;
    if (roundTripMs >= 0) this.visibility.measured(puller, roundTripMs);
    const lease = { leaseMs: levels.leases.grant(puller), revision: levels.leases.revision };
    return { wallMs: runtime.nowMs(), clocks: clocks?.heardBeside(puller) ?? [], ...lease };
  }
}
