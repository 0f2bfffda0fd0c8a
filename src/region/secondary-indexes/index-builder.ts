/**
 * Keeps one global secondary index. Change feeds only name the items to look at, and a *build pass* looks at
 * all of them: at first, and whenever a feed may have missed something.
 *
 * The index is a container with one *index row* for each item of its *source* container, under another
 * partition key. To *reconcile* an item is to read it and make its row agree. The builder's state
 * (`IndexBuild`) holds its positions in both containers' change feeds, and a *basis*: a text that changes
 * with any event that makes those positions untrustworthy.
 *
 * As an ordinary container, the index replicates, splits, moves and is backed up like any other. One builder
 * writes it, beside its first partition in the write region or hub, which bounds its write rate. Reconciling
 * twice or in another order is harmless, so the builder needs no transaction and no exact position: the
 * account directory holds its last report, and a successor repeats the work since then. It follows the feeds
 * during a pass, so that a long pass does not fall behind the log.
 *
 * Rejected:
 * - Writing the row in the item's transaction: most writes would cross shards, and regions would resolve the
 *   conflicts of item and row differently.
 * - A builder in each region, with rows that do not replicate: partitions would need a second kind of log,
 *   and regions would disagree on etags and continuations.
 * - Deleting the row that a change's previous version names: after concurrent or lost writes, the index may
 *   hold another version.
 */
import { createHash } from 'node:crypto';
import { type AccountState, type ContainerRecord, type IndexBuild, sourceOf } from '../../account/index.ts';
import { isJsonObject, type JsonObject } from '../../base/index.ts';
import type { Origin } from '../../causality/index.ts';
import type { ChangeResult, ChangeStart, Engine } from '../../engine/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { ttlPathOf } from '../../resource/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import { IndexRows, parseItem, requestOn } from './index-rows.ts';

export interface IndexBuilderOptions {
  readonly runtime: Pick<Runtime, 'nowMs'>;
  /** Reaches all shards of the account. */
  readonly engine: () => Engine;
  readonly origin: Origin;
  readonly warn: (message: string) => void;
}

const BATCH_ITEMS = 100;
/** The counts of items and rows must differ in this many quiet steps before a pass looks for the reason. */
const DOUBTFUL_STEPS = 10;

export class IndexBuilder {
  readonly #options: IndexBuilderOptions;
  readonly #rid: string;
  #build: IndexBuild | undefined;
  /** The index has the source's changes up to this time. */
  #syncedMs: number;
  #doubtfulSteps = 0;

  constructor(options: IndexBuilderOptions, { rid, build }: ContainerRecord) {
    this.#options = options;
    this.#rid = rid;
    this.#build = build;
    this.#syncedMs = (build?.reportedMs ?? options.runtime.nowMs()) - 1000 * (build?.lagSeconds ?? 0);
  }

  /** The state from which another builder can go on. */
  get build(): IndexBuild | undefined {
    const lagSeconds = Math.max(0, Math.floor((this.#options.runtime.nowMs() - this.#syncedMs) / 1000));
    return this.#build && { ...this.#build, lagSeconds };
  }

  /**
   * Does one batch of each kind of work. Resolves to whether more is waiting.
   * @throws DatabaseError if the step has to be repeated later.
   */
  async step(): Promise<boolean> {
    const { runtime, warn } = this.#options;
    const engine = this.#options.engine();
    const index = engine.account.containers[this.#rid];
    const source = index && sourceOf(engine.account, index.definition);
    if (index === undefined || source === undefined) return false;
    const expiresRows = this.#build?.expiresRows ?? hasExpiringRows(source);
    const rows = new IndexRows({ items: engine.items, index, source, expiresRows, warn });
    const step = { engine, index, source, rows };
    const startMs = runtime.nowMs();
    const before = this.#build;
    const isValid =
      before?.basis === this.#basisOf(engine.account, source) && (before.expiresRows || !expiresRows);
    let build = before !== undefined && isValid ? before : await this.#begin(step, before);
    this.#build = build;
    const followed = await this.#follow(step, build);
    if (!followed.isBehind) this.#syncedMs = startMs;
    this.#build = build = followed.build;
    if (build.pass !== undefined) this.#build = await this.#advance(step, build, build.pass);
    else if (followed.isBehind) this.#doubtfulSteps = 0;
    else this.#build = await this.#compareCounts(step, build);
    return followed.isBehind || this.#build.pass !== undefined;
  }

  /** Changes with every event after which writes may be lost, or expired items may be back. */
  #basisOf({ epoch, shards = [], tokenSecret }: AccountState, { definition }: ContainerRecord): string {
    const writers = shards.map(({ writer }) => writer);
    const events = [this.#options.origin, epoch, writers, definition.defaultTtl, ttlPathOf(definition)];
    return `${instanceOf(tokenSecret)} ${JSON.stringify(events)}`;
  }

  /** Takes the feeds' positions before the pass reads anything, so that no write falls between the two. */
  async #begin(step: Step, before: IndexBuild | undefined): Promise<IndexBuild> {
    const { engine, index, source } = step;
    const basis = this.#basisOf(engine.account, source);
    if (before === undefined) step.rows.warnOfMissingKey();
    const isRestored = before?.basis.startsWith(instanceOf(engine.account.tokenSecret)) === false;
    const sourceEtag = (await changesOf(step, source, { kind: 'now' })).etag;
    const indexEtag = (await changesOf(step, index, { kind: 'now' })).etag;
    const status = isRestored ? 'InitialBuildAfterRestore' : (before?.status ?? 'InitialBuildAfterCreate');
    const expiresRows = before?.expiresRows ?? hasExpiringRows(source);
    const build = { status, basis, sourceEtag, indexEtag, percent: 0, lagSeconds: 0 };
    return withPass(expiresRows ? { ...build, expiresRows } : build);
  }

  /** Reconciles the items that have changed, and those whose rows an earlier builder has written late. */
  async #follow(step: Step, build: IndexBuild): Promise<{ build: IndexBuild; isBehind: boolean }> {
    const { index, source, rows } = step;
    const pageOf = (container: ContainerRecord, etag: string) =>
      changesOf(step, container, { kind: 'etag', etag }).catch((error: unknown) => {
        // The log was trimmed past the position, so the next step begins again.
        if (error instanceof DatabaseError && error.code === 'BadRequest')
          this.#build = { ...build, basis: `${build.basis} lost` };
        throw error;
      });
    const [items, written] = [await pageOf(source, build.sourceEtag), await pageOf(index, build.indexEtag)];
    const [changes, writes] = [items.rows.map(changeOf), written.rows.map(changeOf)];
    const foreign = writes.filter(({ origin }) => origin !== this.#options.origin);
    const keys = [
      ...changes.map(({ item }) => item && rows.keyOfItem(item)),
      ...foreign.map(({ item }) => item && rows.keyOfRow(item)),
    ];
    await rows.reconcile(keys.filter((key) => key !== undefined));
    this.#syncedMs = Math.max(this.#syncedMs, changes.at(-1)?.timeMs ?? 0);
    const moved = {
      ...build,
      ...(items.isModified && { sourceEtag: items.etag }),
      ...(written.isModified && { indexEtag: written.etag }),
    };
    // A delete does not name its item's partition key if the item's last version is no longer known.
    const next = keys.includes(undefined) ? withPass(moved) : moved;
    return { build: next, isBehind: items.isModified || written.isModified };
  }

  /** One page of a pass, which reads the source for missing rows, and then the index for surplus ones. */
  async #advance(step: Step, build: IndexBuild, pass: NonNullable<IndexBuild['pass']>): Promise<IndexBuild> {
    const { engine, index, source, rows } = step;
    const { isInIndex, continuation } = pass;
    const page = await engine.items.scan({
      ...requestOn(isInIndex ? index : source),
      order: {},
      itemCountMax: BATCH_ITEMS,
      ...(continuation && { continuation }),
    });
    const found = page.rows.map(parseItem);
    const keys = found.map((one) => (isInIndex ? rows.keyOfRow(one) : rows.keyOfItem(one)));
    for (const stray of found.filter((_, at) => keys[at] === undefined)) await rows.remove(stray);
    await rows.reconcile(keys.filter((key) => key !== undefined));
    if (isInIndex && page.continuation === undefined) {
      const { pass: _, surplus: __, ...rest } = build;
      return { ...rest, status: 'Active', percent: 100 };
    }
    const readCount = pass.readCount + found.length;
    const { itemCount } = await engine.resources.usage(requestOn(source).path);
    const percent = Math.min(99, Math.floor((100 * readCount) / (2 * itemCount + 1)));
    const next = page.continuation ? { isInIndex, continuation: page.continuation } : { isInIndex: true };
    return { ...build, percent, pass: { ...next, readCount } };
  }

  /** Notices what no feed reports, such as an item that is back because its unique value became free. */
  async #compareCounts({ engine, index, source }: Step, build: IndexBuild): Promise<IndexBuild> {
    const countOf = async (one: ContainerRecord) =>
      (await engine.resources.usage(requestOn(one).path)).itemCount;
    const surplus = (await countOf(source)) - (await countOf(index));
    this.#doubtfulSteps = surplus === build.surplus ? 0 : this.#doubtfulSteps + 1;
    if (surplus === 0) return { ...build, surplus };
    if (this.#doubtfulSteps < DOUBTFUL_STEPS) return build;
    this.#doubtfulSteps = 0;
    // What a whole pass has left are items that have expired, or that the index cannot store.
    return build.surplus === undefined ? { ...build, surplus } : withPass(build);
  }
}

interface Step {
  readonly engine: Engine;
  readonly index: ContainerRecord;
  readonly source: ContainerRecord;
  readonly rows: IndexRows;
}

function hasExpiringRows(source: ContainerRecord): boolean {
  return source.definition.defaultTtl !== undefined;
}

function withPass(build: IndexBuild): IndexBuild {
  return { ...build, percent: 0, pass: { isInIndex: false, readCount: 0 } };
}

/** A restore gives the account a new secret. */
function instanceOf(tokenSecret: string): string {
  return createHash('sha256').update(`instance ${tokenSecret}`).digest('hex').slice(0, 16);
}

function changesOf({ engine }: Step, container: ContainerRecord, start: ChangeStart): Promise<ChangeResult> {
  const options = { mode: 'all', withDetails: true, isWide: true, itemCountMax: BATCH_ITEMS } as const;
  return engine.items.changes({ ...requestOn(container), ...options, start });
}

/** `item` is a version of the changed item. */
function changeOf(row: Buffer | string): { item: JsonObject | undefined; origin: Origin; timeMs: number } {
  const { current, previous, metadata } = parseItem(row);
  const { entry, timeMs } = metadata as { entry: { origin: Origin }; timeMs: number };
  const item = [current, previous].filter(isJsonObject).find(({ id }) => id !== undefined);
  return { item, origin: entry.origin, timeMs };
}
