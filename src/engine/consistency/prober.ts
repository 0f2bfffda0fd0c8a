/**
 * The consistency prober of one shard in a write region. Each round writes a new version to two items, one
 * after the other, and then reads both in every region at the account's level.
 */
import {
  type AccountState,
  type Directory,
  isProbeContainer,
  PROBE_PATH,
  servingRegions,
  takesWrites,
  userContainers,
} from '../../account/index.ts';
import type { Origin } from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import type { Items } from '../items-interface.ts';
import type { ContainerPath, RequestContext } from '../messages.ts';
import type { ProbeCounts } from '../throughput/usage.ts';

export interface ProberOptions {
  readonly runtime: Pick<Runtime, 'nowMs' | 'monotonicMs'>;
  readonly directory: Pick<Directory, 'state' | 'execute'>;
  readonly region: string;
  readonly origin: Origin;
  /** Neither metered nor rate limited. */
  readonly items: Pick<Items, 'upsert' | 'readMany'>;
  /** 0 turns the prober off. */
  readonly intervalMs: number;
  /** How long a read waits for another region. */
  readonly timeoutMs: number;
}

/** The versions of the two items; 0 for a missing item. */
type Versions = readonly [first: number, second: number];

const IDS = ['first', 'second'];
const ACKNOWLEDGED_MAX = 10_000;

export class Prober {
  readonly #options: ProberOptions;
  readonly #counts = new Map<string, Required<ProbeCounts>>();
  /** Versions written in the current epoch, oldest first. Kept only under bounded staleness. */
  #acknowledged: { readonly version: number; readonly atMs: number; readonly epoch: number }[] = [];
  #dueMs: number;

  constructor(options: ProberOptions) {
    this.#options = options;
    this.#dueMs = options.runtime.monotonicMs() + options.intervalMs;
  }

  snapshot(): ProbeCounts[] {
    return [...this.#counts.values()].map((counts) => ({ ...counts }));
  }

  /** Runs a round if one is due. A shard without containers is not probed. */
  async tick(): Promise<void> {
    const { runtime, directory, region, intervalMs } = this.#options;
    if (intervalMs === 0 || runtime.monotonicMs() < this.#dueMs) return;
    if (!takesWrites(directory.state, region) || userContainers(directory.state).length === 0) return;
    this.#dueMs = Number.POSITIVE_INFINITY;
    try {
      const { containers, shard = 0 } = directory.state;
      if (!Object.values(containers).some(isProbeContainer))
        await directory.execute({ kind: 'createProbeContainer', timeMs: runtime.nowMs(), shard });
      await this.#round(directory.state);
    } catch (error) {
      this.#skip(
        error,
        servingRegions(directory.state).map(({ name }) => name),
      );
    } finally {
      this.#dueMs = runtime.monotonicMs() + intervalMs;
    }
  }

  /** A refused operation breaks no consistency guarantee. Any other error is thrown again. */
  #skip(error: unknown, targets: readonly string[]): void {
    if (!(error instanceof DatabaseError)) throw error;
    // In the first round, regions race to create the container, and may not know of it yet.
    if (error.code === 'Conflict' || error.code === 'OwnerNotFound') return;
    for (const target of targets) this.#countsOf(target).skipped++;
  }

  #countsOf(target: string): Required<ProbeCounts> {
    const counts = this.#counts.get(target) ?? { target, reads: 0, violations: 0, skipped: 0 };
    this.#counts.set(target, counts);
    return counts;
  }

  /** A shard sees only its own probe container. */
  get #path(): ContainerPath {
    const own = Object.values(this.#options.directory.state.containers).find(isProbeContainer);
    return { ...PROBE_PATH, container: own?.definition.id ?? PROBE_PATH.container };
  }

  async #round(state: AccountState): Promise<void> {
    const { level } = state.consistency;
    const targets = servingRegions(state).map(({ name }) => name);
    // Fails if a region is unreachable: an unreplicated probe would hold up a failover or a removal.
    const before = await Promise.all(
      targets.map((target) => this.#read(target, { consistency: 'Eventual' })),
    );
    const version = Math.max(...before.flat()) + 1;
    const sessionToken = await this.#write(version);
    const oldest = this.#oldestAllowed(state, version);
    const check = async (target: string) => {
      const [first, second] = await this.#read(target, level === 'Session' ? { sessionToken } : {});
      const now = this.#options.directory.state;
      // A forced failover may lose writes, and another level has other guarantees.
      if (now.epoch !== state.epoch || now.consistency !== state.consistency) return;
      const isOutOfOrder = level !== 'Eventual' && second > first;
      const counts = this.#countsOf(target);
      counts.reads++;
      if (second < oldest || first > version || isOutOfOrder) counts.violations++;
    };
    await Promise.all(targets.map((target) => check(target).catch((error) => this.#skip(error, [target]))));
  }

  /** The oldest version that a read may return, now that `version` is acknowledged. */
  #oldestAllowed({ consistency, epoch }: AccountState, version: number): number {
    const { level, stalenessOperations, stalenessSeconds } = consistency;
    if (level !== 'BoundedStaleness') {
      this.#acknowledged = [];
      return level === 'Strong' || level === 'Session' ? version : 0;
    }
    const atMs = this.#options.runtime.monotonicMs();
    const known = this.#acknowledged.filter((write) => write.epoch === epoch);
    const due = known.findLastIndex(
      (write) =>
        atMs - write.atMs > stalenessSeconds * 1000 || version - write.version >= stalenessOperations,
    );
    this.#acknowledged = [...known.slice(Math.max(0, due), ACKNOWLEDGED_MAX), { version, atMs, epoch }];
    return known[due]?.version ?? 0;
  }

  /** Returns the session token of the last write. */
  async #write(version: number): Promise<string> {
    const { items, origin } = this.#options;
    let token = '';
    for (const id of IDS) {
      const body = Buffer.from(JSON.stringify({ id, origin, version }));
      token = (await items.upsert({ path: this.#path, partitionKey: [origin], body })).sessionToken;
    }
    return token;
  }

  async #read(servedBy: string, context: RequestContext): Promise<Versions> {
    const { items, origin, timeoutMs: forwardTimeoutMs } = this.#options;
    const keys = IDS.map((id) => ({ partitionKey: [origin], id }));
    const { rows, keyIndexes } = await items.readMany({
      ...context,
      path: this.#path,
      keys,
      servedBy,
      forwardTimeoutMs,
    });
    const versionAt = (index: number): number => {
      const row = rows[keyIndexes.indexOf(index)];
      return row === undefined ? 0 : JSON.parse(row.toString()).version;
    };
    return [versionAt(0), versionAt(1)];
  }
}
