/**
 * BoundedStaleness promises that a reader lags by at most K writes in a partition (`operationsMax`) and by at
 * most T (`lagMsMax`). The writer enforces that: it refuses a write that would put any region further behind,
 * and grants a region a read lease only for as long as the region is sure to stay within T.
 *
 * Several write regions (the *sharers*) cannot see each other's newest writes, so they divide K. With K = 10
 * and three write regions, each of them may lack 5 writes of each of the other two. If a share rounds down to
 * 0, every write waits until the reader has it (`isSynchronous`).
 */
import type { Origin } from '../../causality/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import type { CommitWait } from './commit-positions.ts';
import { boundedLeaseMs } from './lease-terms.ts';
import type { LevelContext, LevelDemand } from './level-context.ts';
import type { Backlog, ReplicationLag } from './replication-lag.ts';

export class StalenessBound {
  readonly #context: LevelContext;
  readonly #lag: ReplicationLag;
  /** Origins that recently stopped sharing K, and until when a region may still read under their leases. */
  readonly #departed = new Map<Origin, number>();
  /** By region: a time before which it has every local write of every partition. */
  readonly #completeAtMs = new Map<Origin, number>();
  /** The waits of `confirmed`. Each resolves its promise if it can. */
  readonly #waits = new Set<() => void>();

  constructor(context: LevelContext, lag: ReplicationLag) {
    this.#context = context;
    this.#lag = lag;
  }

  /** Adopts a change of the account. */
  configure(before: LevelDemand): void {
    const { sharers = [], members } = this.#context.demand();
    // A lease lasts at most T/2. The other half is for a giver that hears of its departure late.
    const untilMs = this.#context.nowMs() + before.lagMsMax;
    if (before.kind === 'bounded')
      for (const origin of before.sharers ?? []) this.#departed.set(origin, untilMs);
    for (const origin of sharers) this.#departed.delete(origin);
    for (const origin of this.#completeAtMs.keys())
      if (!members.includes(origin)) this.#completeAtMs.delete(origin);
    this.reported();
  }

  /** Starts to look up the ages of earlier writes, so that the first write need not wait for them. */
  opened(partition: PartitionNumber): void {
    const { kind, members } = this.#context.demand();
    if (kind !== 'bounded') return;
    for (const origin of members) if (origin !== this.#context.self) this.#lag.waitMs(partition, origin);
  }

  /** The backlog that refuses this region's next write, if any. `head` counts its writes so far. */
  backlog(partition: PartitionNumber, head: number): Backlog | undefined {
    const { kind, members, lagMsMax } = this.#context.demand();
    if (kind !== 'bounded') return undefined;
    for (const origin of members) {
      if (origin === this.#context.self) continue;
      const backlog = this.#lag.backlog(partition, origin, head);
      if (backlog.operations >= Math.max(1, this.#shareFor(origin)) || backlog.ms >= lagMsMax) return backlog;
      // A failover loses the backlog of every partition, so an idle partition must not get T seconds anew.
      const ms = this.#lagMsAtMost(origin, lagMsMax);
      if (ms >= lagMsMax) return { ...backlog, ms };
    }
    return undefined;
  }

  /** Whether K is too small to give each write region a share, so that some region must have every write. */
  get isSynchronous(): boolean {
    const { kind, members } = this.#context.demand();
    return kind === 'bounded' && members.some((origin) => this.#mustHaveAll(origin));
  }

  /** Resolves when the regions that must have every write have this partition's; undefined if they do now. */
  confirmed(partition: PartitionNumber): CommitWait | undefined {
    const written = this.#context.table.get(partition)?.vector.get(this.#context.self) ?? 0;
    const isConfirmed = () =>
      this.#context
        .demand()
        .members.every((one) => !this.#mustHaveAll(one) || this.#lag.acknowledged(partition, one) >= written);
    if (isConfirmed()) return undefined;
    let check = (): void => undefined;
    const cancel = () => void this.#waits.delete(check);
    const promise = new Promise<void>((resolve) => {
      check = () => {
        if (!isConfirmed()) return;
        cancel();
        resolve();
      };
    });
    this.#waits.add(check);
    return { promise, cancel };
  }

  /** Call it when another region has reported its position. */
  reported(): void {
    for (const check of this.#waits) check();
  }

  #mustHaveAll(reader: Origin): boolean {
    return reader !== this.#context.self && this.#shareFor(reader) === 0;
  }

  /** For how many milliseconds `origin` is sure to stay within the bound. */
  grantLease(origin: Origin): number {
    // The region has only just become a member, or the bound was lowered, or more regions share it.
    if (this.#lag.mostOperations(origin) > Math.max(1, this.#shareFor(origin))) return 0;
    return boundedLeaseMs(this.#lag.oldestMs(origin), this.#context.demand().lagMsMax);
  }

  /** How many of this region's writes `reader` may lack. The reader itself takes no share. */
  #shareFor(reader: Origin): number {
    const { sharers = [], operationsMax } = this.#context.demand();
    let count = sharers.length - Number(sharers.includes(reader));
    for (const [origin, untilMs] of this.#departed) {
      if (this.#context.nowMs() >= untilMs) this.#departed.delete(origin);
      else if (origin !== reader) count++;
    }
    return Math.floor(operationsMax / Math.max(1, count));
  }

  /** An upper bound of the age of the oldest write that `origin` lacks. It is exact from `limitMs` on. */
  #lagMsAtMost(origin: Origin, limitMs: number): number {
    const nowMs = this.#context.nowMs();
    const knownMs = nowMs - (this.#completeAtMs.get(origin) ?? Number.NEGATIVE_INFINITY);
    if (knownMs < limitMs) return knownMs;
    const ms = this.#lag.longestWaitMs(origin);
    this.#completeAtMs.set(origin, nowMs - ms);
    return ms;
  }
}
