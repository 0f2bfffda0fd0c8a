/**
 * Opens one snapshot in several shards (decision 133). Each shard takes its own snapshot, so they could show
 * different moments. To open them together, each shard holds back its replies until all have opened, or for
 * at most HOLD_MS. No client can then learn of a write that one shard's snapshot lacks and make a write that
 * another's has, so these shards show one moment. A shard that opens later may not.
 *
 * Before the release, the shards also agree on the commits across shards that they show; see required-
 * parts.ts.
 */
import type { ContainerPath } from '../../engine/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { EpkRange } from '../../resource/index.ts';
import type { ApiContext } from './protocol.ts';
import { RequiredParts } from './required-parts.ts';

const HOLD_MS = 1_000;
/**
 * Shorter than `HOLD_MS` by more than two monotonic clocks can drift apart, so every hold outlasts this wait.
 */
const REPLY_WAIT_MS = 900;

export interface ShardsOptions {
  /** The id of the engine's open transaction. */
  readonly id: string;
  readonly lifetimeMs: number;
}

/** A partition by which a request reaches its shard. */
export interface Anchor {
  readonly path: ContainerPath;
  readonly epkRange: EpkRange;
}

export interface SnapshotCompany {
  /** The shards to open at one moment, given the first that are needed. Undefined if each opens alone. */
  together(needed: ReadonlyMap<number, Anchor>): ReadonlyMap<number, Anchor> | undefined;
  /** The shard has not opened its snapshot in time. */
  noteSilent?(shard: number): void;
  /** The snapshot has been read in several shards. */
  noteSpan?(): void;
}

type ShardServices = Pick<ApiContext, 'engine' | 'runtime' | 'onFault'>;

interface Opened {
  readonly path: ContainerPath;
  readonly begun: Promise<unknown>;
}

/** The open transaction behind the name that an export knows. No name reaches a client's transaction. */
export function snapshotNamed(name: string): string {
  return `export ${name}`;
}

export class SnapshotShards {
  readonly #services: ShardServices;
  readonly #options: ShardsOptions;
  readonly #company: SnapshotCompany;
  readonly #opened = new Map<number, Opened>();
  readonly #together = new Set<number>();
  readonly #entered = new Set<number>();
  readonly #parts = new RequiredParts();
  #opening: Promise<void> | undefined;

  constructor(services: ShardServices, options: ShardsOptions, company: SnapshotCompany) {
    this.#services = services;
    this.#options = options;
    this.#company = company;
  }

  /** The number of shards that have been read. */
  get count(): number {
    return this.#entered.size;
  }

  /** Whether the shards that have been read may show different moments. */
  get isSkewed(): boolean {
    return [...this.#entered].some((shard) => !this.agreesWithFirst(shard));
  }

  /** The parts of commits across shards that belong to this snapshot, because it shows another part. */
  get required(): RequiredParts['all'] {
    return this.#parts.all;
  }

  /** Whether the shard shows the same moment as the first shard that was read. */
  agreesWithFirst(shard: number): boolean {
    const [first = shard] = this.#entered;
    return shard === first || (this.#together.has(shard) && this.#together.has(first));
  }

  /**
   * Opens the snapshot in the `needed` shards. The first call may also open it in other shards, together with
   * them.
   */
  async enter(needed: ReadonlyMap<number, Anchor>): Promise<void> {
    if (this.#opened.size === 0) this.#opening = this.#openTogether(needed);
    if (this.#opening !== undefined) await this.#opening;
    await Promise.all(
      [...needed].map(([shard, anchor]) => (this.#opened.get(shard) ?? this.#open(shard, anchor)).begun),
    );
    for (const shard of needed.keys()) this.#entered.add(shard);
    if (this.#entered.size > 1) this.#company.noteSpan?.();
  }

  /**
   * Moves the snapshot to the present in those of the shards that have opened it. They then no longer show
   * the same moment as the others. @throws DatabaseError as for `BeginRequest.advances`
   */
  async advance(shards: ReadonlyMap<number, Anchor>): Promise<void> {
    for (const [shard, anchor] of shards) {
      const opened = this.#opened.get(shard);
      if (opened === undefined) continue;
      this.#together.delete(shard);
      await opened.begun;
      await this.#begin(shard, { ...anchor, advances: true });
    }
  }

  renew(): void {
    for (const shard of this.#entered) this.#tell(shard, 'renewTransaction');
  }

  /**
   * Frees the snapshot, except in the shards that a commit has `freed`. A shard that misses this message
   * frees it when its lifetime ends.
   */
  end(freed?: ReadonlySet<number>): void {
    for (const shard of this.#opened.keys()) if (!freed?.has(shard)) this.#tell(shard, 'endTransaction');
    this.#opened.clear();
  }

  /**
   * Opens the snapshot in all responsive shards at one moment. Undefined if that is not needed or too costly.
   */
  #openTogether(needed: ReadonlyMap<number, Anchor>): Promise<void> | undefined {
    if (this.#services.engine.account.shards === undefined) return undefined;
    const shards = this.#company.together(needed);
    return shards !== undefined && shards.size > 1 ? this.#openHolding(shards) : undefined;
  }

  async #openHolding(shards: ReadonlyMap<number, Anchor>): Promise<void> {
    const { runtime } = this.#services;
    const endMs = runtime.monotonicMs() + REPLY_WAIT_MS;
    const awaited = new Set(shards.keys());
    await new Promise<void>((resolve) => {
      const cancel = runtime.after(REPLY_WAIT_MS, resolve);
      const noteReply = (shard: number, isOpen: boolean): void => {
        const isInTime = awaited.delete(shard) && runtime.monotonicMs() < endMs;
        if (isOpen && isInTime) this.#together.add(shard);
        if (awaited.size > 0) return;
        cancel();
        resolve();
      };
      for (const [shard, anchor] of shards)
        this.#open(shard, anchor, HOLD_MS).begun.then(
          () => noteReply(shard, true),
          () => noteReply(shard, false),
        );
    });
    for (const shard of awaited) this.#company.noteSilent?.(shard);
    // Ignore late replies: such a shard may have opened its snapshot after another shard's hold was released.
    awaited.clear();
    await this.#align(endMs);
    for (const shard of shards.keys()) this.#tell(shard, 'releaseReplies');
  }

  /**
   * Moves snapshots forward until none lacks a part. A shard that fails to is no longer together with the
   * rest.
   */
  async #align(endMs: number): Promise<void> {
    const { engine, runtime } = this.#services;
    const alignOne = async ([shard, required]: [number, RequiredParts['all']]): Promise<void> => {
      const { path } = this.#opened.get(shard) ?? {};
      const aligning =
        path && engine.items.alignTransaction({ path, shard, transaction: this.#options.id, required });
      const result = await new Promise<Awaited<typeof aligning>>((resolve) => {
        const cancel = runtime.after(Math.max(0, endMs - runtime.monotonicMs()), () => resolve(undefined));
        aligning?.then(resolve, () => resolve(undefined)).finally(cancel);
      });
      if (result === undefined || runtime.monotonicMs() >= endMs) this.#together.delete(shard);
      else this.#parts.note(shard, result.required, required);
    };
    for (;;) {
      const lacking = this.#parts.lackingIn(engine.account, this.#together);
      if (lacking.size === 0) return;
      await Promise.all([...lacking].map(alignOne));
    }
  }

  #begin(shard: number, how: Anchor & { holdMs?: number; advances?: true }): Promise<void> {
    const { id: transaction, lifetimeMs } = this.#options;
    return this.#services.engine.items
      .beginTransaction({ transaction, lifetimeMs, ...how })
      .then(({ required = [], included = [] }) =>
        this.#parts.note(
          shard,
          required,
          included.flatMap((at) => required[at] ?? []),
        ),
      );
  }

  #open(shard: number, { path, epkRange }: Anchor, holdMs?: number): Opened {
    const begun = this.#begin(shard, { path, epkRange, ...(holdMs !== undefined && { holdMs }) });
    const opened = { path, begun };
    this.#opened.set(shard, opened);
    opened.begun.catch(() => this.#opened.delete(shard));
    return opened;
  }

  #tell(shard: number, operation: 'releaseReplies' | 'renewTransaction' | 'endTransaction'): void {
    const { engine, onFault } = this.#services;
    const opened = this.#opened.get(shard);
    opened?.begun
      .then(() => engine.items[operation]({ path: opened.path, shard, transaction: this.#options.id }))
      .catch((error: unknown) => error instanceof DatabaseError || onFault(error));
  }
}
