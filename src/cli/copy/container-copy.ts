/** Copies the items of one container by reading its change feed from the beginning. */

import type { LimitFunction } from 'p-limit';
import type { PartitionKeyDefinition } from '../../resource/index.ts';
import {
  BulkWriter,
  problemOf,
  type Write,
  type WriteResult,
  type WriterOptions,
} from '../data/bulk-writer.ts';
import { type KeyRange, keyText, readRanges } from '../data/partition-keys.ts';
import { backOff, Refusal, type SqlClient, type SqlResponse } from '../data/sql-client.ts';
import { printable } from '../terminal.ts';
import { DeleteFeed } from './delete-feed.ts';
import { type Expiry, withExpiry } from './expiry.ts';
import { type ItemWrite, PageReader } from './feed-page.ts';
import { cutAtRanges, type Outcome, PAGE_ITEMS, pageHeaders, TURN_MS } from './feed-position.ts';
import { Rekeying } from './rekeying.ts';
import type { CopyReport } from './report.ts';
import type { SchemaCopy } from './schema-copy.ts';
import type { ContainerState, Position, RefusedItem, StateFile } from './state-file.ts';
import { TargetItems } from './target-items.ts';

/** What the containers of one copy share. */
export interface CopyContext {
  readonly source: SqlClient;
  readonly target: SqlClient;
  readonly stateFile: StateFile;
  readonly report: CopyReport;
  /** Bounds the ranges that are read at a time, and with them the memory. */
  readonly readers: LimitFunction;
}

export interface ContainerPlan {
  /** `DATABASE/CONTAINER`. */
  readonly name: string;
  /** `dbs/d/colls/c`. */
  readonly link: string;
  /** The target's definition, whose hash version may differ from the source's. */
  readonly definition: PartitionKeyDefinition;
  readonly sourceDefinition: PartitionKeyDefinition;
  /** The two definitions have different paths. */
  readonly isRekeyed: boolean;
  /** Undefined if the items go to the target in bulk requests. */
  readonly through: WriterOptions<Write>['through'];
  /** Of a Cassandra table. It is read after each page, so that it knows every column of the page's rows. */
  readonly rowSchema: SchemaCopy | undefined;
  /** Undefined if the items go as they are. */
  readonly expiry: Expiry | undefined;
  readonly followsDeletes: boolean;
  readonly state: ContainerState;
}

const REFUSED_MAX = 1000;

export class ContainerCopy {
  readonly #context: CopyContext;
  readonly #plan: ContainerPlan;
  readonly #reader: PageReader;
  readonly #writer: BulkWriter<ItemWrite>;
  readonly #rekeying: Rekeying | undefined;
  readonly #deletes: DeleteFeed | undefined;
  /** Why the target last refused each of `state.refused`. */
  readonly #problems = new WeakMap<RefusedItem, string>();
  readonly #reported = new WeakSet<RefusedItem>();
  #ranges: KeyRange[] | undefined;
  #goneCount = 0;
  #goneSinceMs = 0;
  /** Whether items were written since the refused ones were last tried. */
  #hasWritten = true;

  constructor(context: CopyContext, plan: ContainerPlan) {
    const { name, link, definition, sourceDefinition, through } = plan;
    this.#context = context;
    this.#plan = plan;
    this.#reader = new PageReader(definition, sourceDefinition);
    this.#writer = new BulkWriter<ItemWrite>({
      client: context.target,
      link,
      definition,
      through,
      operationType: 'Upsert',
      onResult: (write, result) => this.#count(write, result),
    });
    const note = (message: string) => context.report.note(`${name}: ${message}`);
    const items = new TargetItems(context.target, plan);
    const refuse = (write: ItemWrite, message: string) => this.#count(write, { statusCode: 409, message });
    if (plan.isRekeyed) this.#rekeying = new Rekeying({ items, writer: this.#writer, refuse, note });
    const onDeleted = (count: number) => {
      context.report.deleted += count;
      this.#hasWritten ||= count > 0;
    };
    const gap = (message: string) => context.report.gap(`${name}: ${message}`);
    if (plan.followsDeletes)
      this.#deletes = new DeleteFeed({ ...context, ...plan, items, note, gap, onDeleted });
  }

  get refusedCount(): number {
    return this.#plan.state.refused.length;
  }

  /** Reads each range for one time slice. Resolves to whether all have reached the end of their feeds. */
  async advance(): Promise<boolean> {
    const { source, readers } = this.#context;
    const { name, link, state } = this.#plan;
    this.#ranges ??= await readRanges(source, link);
    const pieces = cutAtRanges(state.positions, this.#ranges);
    state.positions = pieces.map(({ position }) => position);
    const ranges = this.#ranges;
    const read = ({ position, range }: (typeof pieces)[number]) =>
      readers(() => this.#readRange(position, range));
    // The feed of deletes starts before the first item is read, and no write is in flight during a delete.
    const isGone = this.#deletes?.isUnplaced && (await this.#deletes.advance(ranges)) === 'gone';
    const turns = await Promise.allSettled(isGone ? [] : pieces.map(read));
    const outcomes = turns.map((turn) => {
      if (turn.status === 'rejected') throw turn.reason;
      return turn.value;
    });
    outcomes.push(isGone ? 'gone' : ((await this.#deletes?.advance(ranges)) ?? 'caught-up'));
    if (outcomes.includes('gone')) {
      this.#ranges = undefined;
      if (this.#goneCount++ === 0) this.#goneSinceMs = performance.now();
      if (!source.mayRetry(this.#goneCount, this.#goneSinceMs))
        throw new Refusal(410, `the source keeps answering 410 for the ranges that it lists for ${name}`);
      await backOff(this.#goneCount, 0);
    } else this.#goneCount = 0;
    if (outcomes.some((outcome) => outcome !== 'caught-up')) return false;
    await this.#retryRefused();
    return true;
  }

  /** Reads each page while the previous one is written. The position advances only past written pages. */
  async #readRange(position: Position, range: KeyRange): Promise<Outcome> {
    let { etag } = position;
    let written = Promise.resolve();
    try {
      for (const startMs = performance.now(); performance.now() - startMs < TURN_MS;) {
        const page = await this.#readPage(position, range, etag);
        if (page.status === 410) return 'gone';
        const next = page.headers.etag ?? etag;
        const items = page.status === 304 ? [] : this.#reader.itemsOf(page.bytes);
        const earlier = written;
        written = Promise.all([earlier, this.#write(items, page)]).then(() => {
          if (position.etag === next) return;
          position.etag = next;
          this.#context.stateFile.saveSoon();
        });
        // Avoids an unhandled rejection. The failure surfaces when `written` is awaited.
        written.catch(() => undefined);
        await earlier;
        etag = next;
        // Under steady writes no 304 may ever come.
        const isAtEnd = items.length < PAGE_ITEMS && items.at(-1)?.lsn === Number(page.headers.lsn);
        if (page.status === 304 || isAtEnd) return 'caught-up';
      }
      return 'behind';
    } finally {
      await written;
    }
  }

  #readPage(position: Position, range: KeyRange, etag: string | undefined): Promise<SqlResponse> {
    const headers = { 'a-im': 'Incremental Feed', ...pageHeaders(position, range, etag) };
    return this.#context.source.demand({ method: 'GET', path: `${this.#plan.link}/docs`, headers }, 410);
  }

  /** `response` brought the items, and its date is the source's time. */
  async #write(items: readonly ItemWrite[], response: SqlResponse): Promise<void> {
    const { expiry, rowSchema } = this.#plan;
    if (rowSchema !== undefined && items.length > 0) await rowSchema.refresh();
    const nowMs = Date.parse(response.headers.date ?? '') || Date.now();
    const writes = expiry ? items.map((item) => withExpiry(item, expiry, nowMs)) : items;
    return (this.#rekeying ?? this.#writer).write(writes);
  }

  #count({ id, sourceKey }: ItemWrite, result: WriteResult): void {
    const { name, sourceDefinition, state } = this.#plan;
    const isWritten = result.statusCode < 300;
    if (isWritten) {
      this.#context.report.copied++;
      this.#hasWritten = true;
      if (state.refused.length === 0) return;
    }
    const text = keyText(sourceDefinition, sourceKey);
    const known = state.refused.find((item) => item.id === id && item.key === text);
    if (isWritten) {
      state.refused = state.refused.filter((item) => item !== known);
      return;
    }
    if (known === undefined && state.refused.length >= REFUSED_MAX)
      throw new Refusal(
        result.statusCode,
        `the target refuses over ${REFUSED_MAX} items of ${name}; for '${id}': ${problemOf(result)}`,
      );
    const item = known ?? { id, key: text };
    if (known === undefined) state.refused.push(item);
    this.#problems.set(item, problemOf(result));
  }

  /** Retries the refused items: one may have clashed on a unique value that a later change has freed. */
  async #retryRefused(): Promise<void> {
    const { source, report } = this.#context;
    const { name, link, state } = this.#plan;
    while (this.#hasWritten) {
      this.#hasWritten = false;
      for (const item of [...state.refused]) {
        // An id with a slash cannot be read by its path, and the 404 would be mistaken for a delete.
        if (item.id.includes('/')) continue;
        const headers = { 'x-ms-documentdb-partitionkey': printable(item.key, /[^ -~]/g) };
        const current = await source.demand({ method: 'GET', path: `${link}/docs/${item.id}`, headers }, 404);
        if (current.status === 404) state.refused = state.refused.filter((other) => other !== item);
        else await this.#write([this.#reader.itemOf(current.bytes)], current);
      }
    }
    for (const item of state.refused) {
      if (!this.#reported.has(item)) report.refusedItem(name, item, this.#problems.get(item) ?? '');
      this.#reported.add(item);
    }
  }
}
