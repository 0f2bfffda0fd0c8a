/**
 * Decides the conflicts of containers that have a merge procedure. In every account one region, the hub, does
 * so; the others wait for what it writes and show the later write meanwhile.
 *
 * A conflict is a losing write that is neither settled nor referred to people. The procedure's writes and
 * the settling of that one loser are one entry of the log, and the hub looks whether the loser is still open
 * in the step in which it makes the entry: so a run that a crash cut short has left nothing, and one that did
 * not is not repeated. What the procedure cannot decide is referred to the feed, by an entry too.
 * Neither happens before those who wrote the loser and its rivals were heard: see conflict-barrier.ts.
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
  /** Whether this region is the one that decides conflicts of the partition, as of now. */
  readonly decidesConflicts: (partition: PartitionWriter) => boolean;
  /** The other regions of the account, and how far they are in the partition. */
  readonly peersOf: (partition: PartitionWriter) => ReadonlyMap<Origin, Peer>;
  /** The region can go on no longer. */
  readonly onFailed: (reason: unknown) => void;
}

/** What is kept of an open conflict from one look to the next. */
interface Case {
  readonly hearing: ConflictBarrier;
  /** See MergeChains. */
  depth: number;
  runsVoid: number;
  runsCutShort: number;
  /** Monotonic: it is left alone until then. */
  dueAtMs: number;
}

interface OpenCase extends PlacedConflict {
  readonly kept: Case;
  /** As of the look that found it. */
  readonly peers: ReadonlyMap<Origin, Peer>;
}

/** Long enough to find together what arrives together. */
const LOOK_MS = 10;
/** How long a partition that cannot be written now is left alone. */
const RETRY_MS = 500;
/** Between looks at conflicts that wait: longer with each of them, since a look goes through all. */
const WAIT = { ms: 25, msEach: 0.2, msMax: 1_000 };
/** Runs over one conflict while other writes get in between; then other conflicts have their turn. */
const ATTEMPTS = { atOnce: 3, pauseMs: 1_000 };
/** Such runs in all: enough to outlast a burst. Nothing keeps writers out, so steady load needs an end. */
const RUNS_VOID_MAX = 30;
/** Runs whose sandbox broke, or whose time was up, before the procedure is held to be at fault. */
const RUNS_CUT_SHORT_MAX = 3;
/** Runs in a row of which each caused the next: a procedure that runs into itself is stopped by people. */
const DEPTH_MAX = 8;

export class ConflictHub {
  readonly #options: ConflictHubOptions;
  /** Partitions of containers with merge procedures, and what they are partitions of. */
  readonly #watched = new Map<PartitionNumber, string>();
  /** Partitions that are to be looked at. */
  readonly #changed = new Set<PartitionNumber>();
  readonly #busy = new Set<PartitionNumber>();
  /** Partitions that are left alone for a while, and looked at then. */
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

  /** Conflicts of the container are decided from here on, if it has a merge procedure. */
  watch(record: ContainerRecord): void {
    if (record.definition.conflictResolutionPolicy.conflictResolutionProcedure === '') return;
    const numbers = record.partitions.map(({ number }) => number);
    this.forget(record, numbers);
    for (const number of numbers) this.#watched.set(number, record.rid);
    this.lookAgain();
  }

  /** `but`: partitions that stay. */
  forget(record: ContainerRecord, but: readonly PartitionNumber[] = []): void {
    for (const [number, rid] of this.#watched) {
      if (rid !== record.rid || but.includes(number)) continue;
      this.#watched.delete(number);
      this.#cases.delete(number);
    }
  }

  /** That this region decides conflicts may be new. */
  lookAgain(): void {
    this.#note([...this.#watched.keys()]);
  }

  /** Whether nothing is being decided, or about to be looked at. */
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
        // Whoever is busy looks again by itself.
        if (this.#busy.has(number) || this.#resting.has(number)) continue;
        this.#changed.delete(number);
        void this.#decideAll(number);
      }
    });
  }

  /** One partition after the other, and in each one conflict after the other. */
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
      // Mostly the region cannot write now, or the container is gone.
      if (!(error instanceof DatabaseError) && !this.#isStopped) this.#options.onFailed(error);
      restMs = RETRY_MS;
    } finally {
      this.#busy.delete(number);
      if (restMs > 0) this.#rest(number, restMs);
      else this.#note([]);
    }
  }

  /**
   * What is written for one loser covers the others of its item, so the later ones wait with one that is not
   * heard yet. Where a run caused that one, all do: more runs would cause more, and without them none come.
   */
  #readyOf(cases: readonly OpenCase[]): OpenCase[] {
    const unheard = new Set(cases.filter((conflict) => !this.#isHeard(conflict)));
    const waiting = new Set<ItemKey>();
    for (const { key, kept } of unheard) if (kept.depth > 1) waiting.add(key);
    const nowMs = this.#options.runtime.monotonicMs();
    return cases.filter((conflict) => {
      if (unheard.has(conflict)) waiting.add(conflict.key);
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

  /** What is to be decided, oldest first; what was kept of other conflicts is forgotten. */
  #casesOf(number: PartitionNumber): OpenCase[] {
    const before = this.#cases.get(number);
    // Not while the hub only rests: found anew, old losers would seem to be caused by the runs so far.
    if (!this.#options.host.get(number)?.unsettled.counts.undecided) this.#cases.delete(number);
    const conflicts = this.#undecided(number);
    if (conflicts[0] === undefined) return [];
    const peers = this.#options.peersOf(conflicts[0].partition);
    const writers = this.#chains.writersOf(conflicts);
    const cases = new Map<string, Case>();
    this.#cases.set(number, cases);
    return conflicts.map((conflict) => {
      const name = `${nameOf(conflict.partition, conflict.loser.dot)} ${conflict.key}`;
      const kept = before?.get(name) ?? {
        hearing: new ConflictBarrier(),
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
    if (partition.unsettled.counts.undecided === 0) return [];
    if (partition.isEnded || !this.#options.decidesConflicts(partition)) return [];
    const handle = this.#options.containers.handle(container);
    const record = container.partitions.find((candidate) => candidate.number === number);
    // Those in the place of one that was split are watched as soon as they are open.
    if (record === undefined) return [];
    return openConflicts(partition)
      .conflicts.filter(({ loser }) => loser.isReferred !== true)
      .sort((a, b) => a.loser.time - b.loser.time || a.loser.dot.origin - b.loser.dot.origin)
      .map((conflict) => ({ ...conflict, handle, record, partition }));
  }

  /** Whether the conflict needs no more of this region. */
  async #decide(conflict: OpenCase): Promise<boolean> {
    const { handle, partition, kept } = conflict;
    const procedure = findMergeProcedure(this.#options.directory, handle);
    kept.depth = this.#chains.depthNow(conflict, kept.depth);
    for (let attempt = 0; ; attempt++) {
      if (!this.#isOpen(conflict)) return true;
      if (!this.#isHeard(conflict)) return false;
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
      // A sandbox that is gone may just have been in the way of something else, and the time may have passed
      // while the whole machine stood still.
      else if (outcome.reason === 'crash' || outcome.reason === 'time') kept.runsCutShort += 1;
      else return this.#refer(conflict);
    }
    kept.dueAtMs = this.#options.runtime.monotonicMs() + ATTEMPTS.pauseMs;
    return false;
  }

  async #refer(conflict: OpenCase): Promise<boolean> {
    const { partition, key, loser } = conflict;
    if (!this.#isOpen(conflict)) return true;
    if (!this.#isHeard(conflict)) return false;
    const transaction = partition.begin(epkOf(key));
    transaction.refer(key, [loser.dot]);
    await transaction.commit();
    return true;
  }

  /** Whether the conflict is still to be decided, and here. */
  #isOpen({ partition, key, loser: { dot } }: PlacedConflict): boolean {
    if (this.#isStopped || partition.isEnded || !this.#options.decidesConflicts(partition)) return false;
    return conflictsIn(partition, key).some((loser) => sameDot(loser.dot, dot) && loser.isReferred !== true);
  }

  #isHeard(conflict: OpenCase): boolean {
    const { partition, kept, peers } = conflict;
    const knowledge = {
      applied: partition.applied.vector,
      peers,
      nowMs: this.#options.runtime.monotonicMs(),
    };
    return kept.hearing.isOver(contendersOf(partition, conflict), knowledge);
  }
}

function isHopeless({ depth, runsVoid, runsCutShort }: Case): boolean {
  return depth > DEPTH_MAX || runsVoid >= RUNS_VOID_MAX || runsCutShort >= RUNS_CUT_SHORT_MAX;
}
