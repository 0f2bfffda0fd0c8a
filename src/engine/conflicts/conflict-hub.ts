/**
 * Resolves the conflicts of containers that have a merge procedure. Only one region of an account, the hub,
 * runs the procedure. Until its writes arrive, the other regions show the later of the conflicting writes.
 *
 * An open conflict is a losing write that is neither settled nor referred to the conflicts feed. The
 * procedure's writes and the settling of that loser form one log entry, and the hub checks that the loser is
 * still open in the same step in which it appends the entry. So an interrupted run leaves nothing, and a
 * finished run is not repeated. A conflict that the procedure cannot resolve is referred to the feed, also by
 * a log entry. Both wait for the regions that wrote the loser and its rivals: see conflict-barrier.ts.
 *
 * The hub is the first region by failover priority. It takes one loser at a time, oldest first. The
 * membership epoch fences it: a command that puts another region first raises the epoch, and so does the loss
 * of a disk. The new hub decides in a partition only when every member has reported in that epoch and it
 * covers those reports, so it knows every earlier decision that any region knows.
 *
 * Rejected:
 * - A majority lease for each partition: the directory already orders the regions, and an absent hub only
 *   delays decisions.
 * - Running the procedure in every region and keeping one outcome: clients would have built on the others.
 * - Showing waiting losers in the feed: operators would decide what the procedure is about to decide.
 * - Blocking writers while a run is repeated: clients would wait for seconds on a user's script.
 */
import type { ContainerRecord } from '../../account/index.ts';
import { type Origin, sameDot } from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import {
  conflictsIn,
  contendersOf,
  epkOf,
  type ItemKey,
  openConflicts,
  type PartitionWriter,
} from '../../partition/index.ts';
import type { Cancel } from '../../runtime/index.ts';
import type { Containers } from '../catalog/containers.ts';
import { ConflictBarrier, type Peer } from './conflict-barrier.ts';
import { MergeChains, nameOf } from './merge-chains.ts';
import {
  findMergeProcedure,
  type MergeOptions,
  type PlacedConflict,
  runMergeProcedure,
} from './merge-procedure.ts';

export interface ConflictHubOptions extends MergeOptions {
  readonly containers: Containers;
  readonly host: {
    get(number: PartitionNumber): PartitionWriter | undefined;
    onDurable(listener: (numbers: readonly PartitionNumber[]) => void): () => void;
    backpressure(): Promise<void> | undefined;
  };
  /** Whether this region is now the one that resolves the partition's conflicts. */
  readonly decidesConflicts: (partition: PartitionWriter) => boolean;
  /** The other regions of the account, and their progress in the partition. */
  readonly peersOf: (partition: PartitionWriter) => ReadonlyMap<Origin, Peer>;
  /** Reports a failure that the region cannot survive. */
  readonly onFailed: (reason: unknown) => void;
}

/** The state of an open conflict, kept from one pass over its partition to the next. */
interface Case {
  readonly barrier: ConflictBarrier;
  /** Its place in a chain of conflicts of which each was caused by the run before; see MergeChains. */
  depth: number;
  /** Runs that a concurrent write invalidated. */
  runsVoid: number;
  /** Runs that crashed their sandbox or timed out. */
  runsCutShort: number;
  /** The monotonic time before which the conflict is not tried again. */
  dueAtMs: number;
}

interface OpenCase extends PlacedConflict {
  readonly kept: Case;
  /** The peers at the time of the pass that found the conflict. */
  readonly peers: ReadonlyMap<Origin, Peer>;
}

/** The delay before a pass, so that one pass finds the conflicts that arrive together. */
const LOOK_MS = 10;
/** The pause before the next pass over a partition that cannot be written now. */
const RETRY_MS = 500;
/**
 * The pause between passes while conflicts wait. It grows with their number, because a pass visits them all.
 */
const WAIT = { ms: 25, msEach: 0.2, msMax: 1_000 };
/** After this many unsuccessful runs in a row, a conflict pauses and lets the others proceed. */
const ATTEMPTS = { atOnce: 3, pauseMs: 1_000 };
/**
 * A conflict is referred to the feed after concurrent writes have invalidated this many runs. That outlasts a
 * burst; a limit is needed because nothing locks out a steady stream of writers.
 */
const RUNS_VOID_MAX = 30;
/** A conflict is referred to the feed after this many runs have crashed their sandbox or timed out. */
const RUNS_CUT_SHORT_MAX = 3;
/**
 * The longest chain of runs that each caused the next conflict. Beyond it, the conflict is referred to the
 * feed.
 */
const DEPTH_MAX = 8;

export class ConflictHub {
  readonly #options: ConflictHubOptions;
  /** The container rid of each partition that has a merge procedure. */
  readonly #watched = new Map<PartitionNumber, string>();
  /** Partitions that need a pass. */
  readonly #changed = new Set<PartitionNumber>();
  readonly #busy = new Set<PartitionNumber>();
  /** Partitions whose next pass waits for a timer. */
  readonly #resting = new Map<PartitionNumber, Cancel>();
  /** By partition, loser and item. */
  readonly #cases = new Map<PartitionNumber, ReadonlyMap<string, Case>>();
  readonly #chains = new MergeChains();
  readonly #removeListener: () => void;
  #cancel: Cancel | undefined;
  #isStopped = false;

  constructor(options: ConflictHubOptions) {
    this.#options = options;
    this.#removeListener = options.host.onDurable((numbers) => this.#note(numbers));
  }

  /** Starts resolving the container's conflicts, if it has a merge procedure. */
  watch(record: ContainerRecord): void {
    if (record.definition.conflictResolutionPolicy.conflictResolutionProcedure === '') return;
    const numbers = record.partitions.map(({ number }) => number);
    this.forget(record, numbers);
    for (const number of numbers) this.#watched.set(number, record.rid);
    this.lookAgain();
  }

  /** Stops watching the container's partitions, except those in `but`. */
  forget(record: ContainerRecord, but: readonly PartitionNumber[] = []): void {
    for (const [number, rid] of this.#watched) {
      if (rid !== record.rid || but.includes(number)) continue;
      this.#watched.delete(number);
      this.#cases.delete(number);
    }
  }

  /** Schedules a pass over all watched partitions, for example because this region has become the hub. */
  lookAgain(): void {
    this.#note([...this.#watched.keys()]);
  }

  /** Whether no pass is running or scheduled. */
  get isIdle(): boolean {
    return this.#cancel === undefined && this.#busy.size === 0 && this.#resting.size === 0;
  }

  stop(): void {
    this.#isStopped = true;
    this.#removeListener();
    this.#cancel?.();
    for (const cancel of this.#resting.values()) cancel();
  }

  #note(numbers: readonly PartitionNumber[]): void {
    if (this.#watched.size === 0 || this.#isStopped) return;
    for (const number of numbers) if (this.#watched.has(number)) this.#changed.add(number);
    if (this.#changed.size === 0 || this.#cancel !== undefined) return;
    this.#cancel = this.#options.runtime.after(LOOK_MS, () => {
      this.#cancel = undefined;
      for (const number of this.#changed) {
        // A busy or resting partition schedules its next pass itself.
        if (this.#busy.has(number) || this.#resting.has(number)) continue;
        this.#changed.delete(number);
        void this.#decideAll(number);
      }
    });
  }

  /** One pass over a partition: resolves its ready conflicts one after the other. */
  async #decideAll(number: PartitionNumber): Promise<void> {
    this.#busy.add(number);
    let restMs = 0;
    try {
      const cases = this.#casesOf(number);
      const ready = this.#readyOf(cases);
      if (ready.length < cases.length)
        restMs = Math.min(WAIT.ms + WAIT.msEach * (cases.length - ready.length), WAIT.msMax);
      for (const conflict of ready) {
        if (this.#isStopped) return;
        await this.#options.host.backpressure();
        if (!(await this.#decide(conflict))) restMs ||= WAIT.ms;
      }
    } catch (error) {
      // A DatabaseError usually means that the region cannot write now, or that the container was deleted.
      if (!(error instanceof DatabaseError) && !this.#isStopped) this.#options.onFailed(error);
      restMs = RETRY_MS;
    } finally {
      this.#busy.delete(number);
      if (restMs > 0) this.#rest(number, restMs);
      else this.#note([]);
    }
  }

  /**
   * The conflicts that may run now. A write for one loser supersedes the other losers of its item, so while
   * one conflict waits at its barrier, the item's later conflicts wait too. If a run caused the waiting
   * conflict, all of the item's conflicts wait: more runs would only cause more conflicts.
   */
  #readyOf(cases: readonly OpenCase[]): OpenCase[] {
    const atBarrier = new Set(cases.filter((conflict) => !this.#isPastBarrier(conflict)));
    const waiting = new Set<ItemKey>();
    for (const { key, kept } of atBarrier) if (kept.depth > 1) waiting.add(key);
    const nowMs = this.#options.runtime.monotonicMs();
    return cases.filter((conflict) => {
      if (atBarrier.has(conflict)) waiting.add(conflict.key);
      return !waiting.has(conflict.key) && conflict.kept.dueAtMs <= nowMs;
    });
  }

  #rest(number: PartitionNumber, ms: number): void {
    if (this.#isStopped) return;
    const cancel = this.#options.runtime.after(ms, () => {
      this.#resting.delete(number);
      this.#note([number]);
    });
    this.#resting.set(number, cancel);
  }

  /** The partition's undecided conflicts, oldest first. Forgets the state of all other conflicts. */
  #casesOf(number: PartitionNumber): OpenCase[] {
    const before = this.#cases.get(number);
    // Keep the state while conflicts remain: if found anew, old losers would seem caused by the runs so far.
    if (!this.#options.host.get(number)?.items.unsettled.counts.undecided) this.#cases.delete(number);
    const conflicts = this.#undecided(number);
    if (conflicts[0] === undefined) return [];
    const peers = this.#options.peersOf(conflicts[0].partition);
    const writers = this.#chains.writersOf(conflicts);
    const cases = new Map<string, Case>();
    this.#cases.set(number, cases);
    return conflicts.map((conflict) => {
      const name = `${nameOf(conflict.partition, conflict.loser.dot)} ${conflict.key}`;
      const kept = before?.get(name) ?? {
        barrier: new ConflictBarrier(),
        depth: this.#chains.depthOf(conflict, writers.get(conflict.key)),
        runsVoid: 0,
        runsCutShort: 0,
        dueAtMs: Number.NEGATIVE_INFINITY,
      };
      cases.set(name, kept);
      return { ...conflict, kept, peers };
    });
  }

  #undecided(number: PartitionNumber): PlacedConflict[] {
    const partition = this.#options.host.get(number);
    const rid = this.#watched.get(number);
    const container = rid === undefined ? undefined : this.#options.directory.state.containers[rid];
    if (partition === undefined || container === undefined) return [];
    if (partition.items.unsettled.counts.undecided === 0) return [];
    if (partition.isEnded || !this.#options.decidesConflicts(partition)) return [];
    const handle = this.#options.containers.handle(container);
    const record = container.partitions.find((candidate) => candidate.number === number);
    // The partition was split. Its children are watched as soon as they are open.
    if (record === undefined) return [];
    return openConflicts(partition)
      .conflicts.filter(({ loser }) => loser.isReferred !== true)
      .sort((a, b) => a.loser.time - b.loser.time || a.loser.dot.origin - b.loser.dot.origin)
      .map((conflict) => ({ ...conflict, handle, record, partition }));
  }

  /** Runs the procedure on one conflict. Returns false if the conflict needs another pass. */
  async #decide(conflict: OpenCase): Promise<boolean> {
    const { handle, partition, kept } = conflict;
    const procedure = findMergeProcedure(this.#options.directory, handle);
    kept.depth = this.#chains.depthNow(conflict, kept.depth);
    for (let attempt = 0; ; attempt++) {
      if (!this.#isOpen(conflict)) return true;
      if (!this.#isPastBarrier(conflict)) return false;
      if (procedure === undefined || isHopeless(kept)) return this.#refer(conflict);
      if (attempt === ATTEMPTS.atOnce) break;
      const outcome = await runMergeProcedure(this.#options, conflict, procedure, () =>
        this.#isOpen(conflict),
      );
      if (outcome.kind === 'obsolete') return true;
      if (outcome.kind === 'merged') {
        this.#chains.note(partition, outcome.entry, outcome.written, kept.depth);
        return true;
      }
      if (outcome.kind === 'void') kept.runsVoid += 1;
      // A crash may have been another script's fault, and a timeout may come from a stall of the whole
      // machine.
      else if (outcome.reason === 'crash' || outcome.reason === 'time') kept.runsCutShort += 1;
      else return this.#refer(conflict);
    }
    kept.dueAtMs = this.#options.runtime.monotonicMs() + ATTEMPTS.pauseMs;
    return false;
  }

  async #refer(conflict: OpenCase): Promise<boolean> {
    const { partition, key, loser } = conflict;
    if (!this.#isOpen(conflict)) return true;
    if (!this.#isPastBarrier(conflict)) return false;
    const transaction = partition.writes.begin(epkOf(key));
    transaction.refer(key, [loser.dot]);
    await transaction.commit();
    return true;
  }

  /** Whether the conflict is still undecided, and this region is still the one to decide it. */
  #isOpen({ partition, key, loser: { dot } }: PlacedConflict): boolean {
    if (this.#isStopped || partition.isEnded || !this.#options.decidesConflicts(partition)) return false;
    return conflictsIn(partition, key).some((loser) => sameDot(loser.dot, dot) && loser.isReferred !== true);
  }

  #isPastBarrier(conflict: OpenCase): boolean {
    const { partition, kept, peers } = conflict;
    const knowledge = {
      applied: partition.applied.vector,
      peers,
      nowMs: this.#options.runtime.monotonicMs(),
    };
    return kept.barrier.isOver(contendersOf(partition, conflict), knowledge);
  }
}

function isHopeless({ depth, runsVoid, runsCutShort }: Case): boolean {
  return depth > DEPTH_MAX || runsVoid >= RUNS_VOID_MAX || runsCutShort >= RUNS_CUT_SHORT_MAX;
}
