import { demandWriteRole, hubOf, isSealed, takesWrites } from '../account/index.ts';
import type { Origin } from '../causality/index.ts';
import { demandHome, isHomeOf, rangeGone } from '../engine/index.ts';
import { DatabaseError } from '../errors/index.ts';
import type { PartitionReader } from '../partition/index.ts';
import type { Levels } from '../replication/index.ts';
import { boundReached, originOf } from './account-facts.ts';
import type { RegionClock } from './region-clock.ts';
import type { RegionOptions } from './region-options.ts';
import type { RegionPeers } from './region-peers.ts';
import type { RegionStorage } from './storage/region-storage.ts';
import type { Takeover } from './takeover.ts';

interface RegionParts {
  readonly origin: Origin;
  readonly storage: RegionStorage | undefined;
  readonly takeover: Takeover;
  readonly levels: Levels;
  readonly peers: RegionPeers;
  readonly clock: RegionClock;
}

/** Decides whether one shard of a region may write now: for clients, for its own jobs, and as the hub. */
export class WritePermission {
  /** False while a joining or recovering region catches up. */
  isAdmitted: boolean;
  /** True while a fault suspends the region. */
  isPaused = false;
  readonly #options: RegionOptions;
  readonly #parts: RegionParts;
  /** The epoch, without takeovers, in which this region as the hub has heard all others. */
  readonly #heardAllIn = new WeakMap<PartitionReader, number>();

  constructor(options: RegionOptions, parts: RegionParts) {
    this.#options = options;
    this.#parts = parts;
    this.isAdmitted = options.awaitsAdmission !== true;
  }

  readonly isServing = (): boolean => this.isAdmitted && !this.isPaused;

  /**
   * Runs in the step that decides a write, so a change of the account stops writes at once.
   * @throws DatabaseError `StalenessBoundReached`, `HomeMoved`, and as `demandWriteRole`.
   */
  demandWrite(partition: number, head: number, isDecided: boolean): void {
    demandWriteRole(this.#options.directory.state, this.#options.region);
    demandHome(this.#options.directory.state, this.#options.region, partition);
    if (isSealed(this.#options.directory.state, partition)) throw rangeGone();
    this.#parts.storage?.admitWrite(partition);
    this.#options.leases?.demandWrite();
    const { fencing, multipleWriteRegions } = this.#options.directory.state;
    if (!this.#parts.takeover.allowsWrites || (isDecided && fencing.deposedAt !== undefined)) {
      // The engine repeats a write after `HomeMoved`, whereas a client would leave the region.
      const code = multipleWriteRegions ? 'HomeMoved' : 'WriteForbidden';
      throw new DatabaseError(code, `The region '${this.#options.region}' is still taking over.`);
    }
    const backlog = this.#parts.levels.staleness.backlog(partition, head);
    if (backlog !== undefined) throw boundReached(this.#options.directory.state, backlog);
  }

  /**
   * Whether this region is the hub, and has every write of earlier hubs that any member has. Otherwise it
   * might run a merge procedure again on a conflict that an earlier hub has resolved. A home is the hub of
   * its containers.
   */
  decidesConflicts(partition: PartitionReader): boolean {
    // While the region opens, replication does not yet track which of its writes the peers lack.
    if (this.#parts.peers.replication === undefined || this.#parts.clock.checking !== undefined) return false;
    const { state } = this.#options.directory;
    const isHome = isHomeOf(state, this.#options.region, partition.number);
    const isHub = isHome ?? hubOf(state).region === this.#options.region;
    if (!isHub || !this.isAdmitted || !takesWrites(state, this.#options.region)) return false;
    if (originOf(state, this.#options.region) !== this.#parts.origin || !this.#parts.takeover.allowsWrites)
      return false;
    // In the first epoch there has been no other hub, and this one has had no other origin.
    // A takeover raises the epoch, but changes no hub other than a home.
    const epoch = state.epoch - (isHome ? 0 : (state.takeoverEpochs ?? 0));
    if (epoch === 1 || (!isHome && this.#heardAllIn.get(partition) === epoch)) return true;
    const hasHeardAll = this.#parts.peers.stability.hasHeardAll(partition.number, partition.vector);
    if (hasHeardAll && !isHome) this.#heardAllIn.set(partition, epoch);
    return hasHeardAll;
  }
}
