/**
 * Executes blocking (*gathering*) queries, which must read all items before their first row: aggregates,
 * GROUP BY, and queries over a grouped or DISTINCT subquery.
 *
 * The groups come from the first of these methods that applies:
 * 1. Other shards compute partial groups, which are merged here.
 * 2. Indexes alone answer the aggregates, as for a COUNT.
 * 3. The needed properties are read from their indexes as *columns*, and no item is parsed.
 * 4. All candidate items are loaded.
 *
 * Each nested SELECT has a `Collector`, which passes its rows to the next outer one. An expensive expression
 * aborts its evaluation and is run again later, so the collectors record where to resume.
 *
 * Unless the previous page left its rows (`carry-over.ts`), each page reads all items again and returns the
 * groups after the last one returned. Memory is bounded.
 */

import { assert } from '../../../base/index.ts';
import { valueAt } from '../../../resource/index.ts';
import {
  type Access,
  type CandidateScope,
  type Candidates,
  chooseCandidates,
  type Gathered,
  type ItemNumber,
  intersection,
  type Value,
} from '../../../scan/index.ts';
import type { DocumentPath } from '../../binder/document-path.ts';
import { ITEM_SLOT } from '../../binder/frame-layout.ts';
import type { Block } from '../../eval/compiled-block.ts';
import { DistinctRows, type GatheredRows, Groups, type SortedRow } from '../../eval/grouping.ts';
import { LATER } from '../../eval/long-work.ts';
import { RowCursor } from '../../eval/row-levels.ts';
import { rowText } from '../../eval/row-text.ts';
import type { Condition } from '../../planner/condition.ts';
import { bindCondition } from '../../planner/plan.ts';
import { type ColumnRows, openColumns, RowItems } from '../column-scan.ts';
import type { Continuation, PartialItem } from '../continuation.ts';
import type { QueryPage } from '../execute-options.ts';
import type { Execution } from '../execution.ts';
import { parseItemSteps } from '../item-reader.ts';
import { ENTRY_BYTES } from '../query-memory.ts';
import { loadCandidates } from '../sifted-load.ts';
import { ColumnAggregator } from './column-aggregator.ts';
import { countUpTo, positionBehind, sortRows } from './group-order.ts';
import { aggregateFromIndex, type Reply } from './index-aggregates.ts';
import { countExactly } from './index-count.ts';
import { mergePartialGroups } from './partial-groups.ts';

/** Building and evaluating an item from a row of columns costs as much as this many rows. */
const ROWS_LIKE_EVALUATION = 4;
/** The groups whose user-defined function calls are batched together. */
const GROUPS_PER_CALL = 128;

/** One query block in a chain of FROM subqueries: consumes rows, and passes its own to the next block. */
class Collector {
  readonly #execution: Execution;
  readonly #block: Block;
  readonly #next: { readonly collector: Collector; readonly slot: number } | undefined;
  readonly #groups: Groups | undefined;
  readonly #distinct: DistinctRows | undefined;
  readonly #cursor: RowCursor;
  /** Rows of the outermost query, unless it groups. */
  readonly #texts: string[] = [];
  readonly #sortValues: SortedRow[] = [];
  /** Where to resume after a deferred evaluation: iterating the sources, adding a row, or passing one on. */
  #isTaking = false;
  #hasRow = false;
  #isPassing = false;

  constructor(execution: Execution, block: Block, next?: { collector: Collector; slot: number }) {
    this.#execution = execution;
    this.#block = block;
    this.#next = next;
    this.#groups = block.grouping && new Groups(block.grouping, execution.memory);
    // `giveRows` removes duplicates among the groups of the outermost query.
    const isHere = block.isDistinct && (next !== undefined || block.grouping === undefined);
    this.#distinct = isHere ? new DistinctRows(execution.memory, block.site) : undefined;
    this.#cursor = new RowCursor(block.levels, true);
  }

  get groups(): Groups | undefined {
    return this.#groups;
  }

  /**
   * Applies this block's WHERE and sources to the frame's row, and adds the resulting rows. If the work is
   * deferred, the next call resumes it; the same holds for `add`.
   */
  take(): void {
    const { frame } = this.#execution;
    const { work } = frame;
    if (!this.#isTaking) {
      if (this.#block.predicate !== undefined && !this.#block.predicate(frame)) return;
      this.#cursor.begin(frame);
      this.#isTaking = true;
    }
    for (;;) {
      if (!this.#hasRow) {
        const found = this.#cursor.next(frame, this.#execution.pacing.stepsMax);
        if (found === 'end') break;
        this.#hasRow = found === 'row';
      }
      if (this.#hasRow) {
        this.add(0);
        this.#hasRow = false;
        work.countRow();
        work.commit();
      }
      work.rest();
    }
    this.#isTaking = false;
  }

  /** Adds the frame's row, which has passed WHERE, to its group, or else passes it on. */
  add(origin: ItemNumber): void {
    if (this.#groups !== undefined) this.#groups.add(this.#execution.frame, origin);
    else this.#pass();
  }

  #pass(): void {
    const { frame, memory, compiled } = this.#execution;
    if (!this.#isPassing) {
      const row = this.#block.projection.value(frame);
      const identity = row === undefined ? undefined : this.#distinct?.unseen(row, frame);
      if (row === undefined || (this.#distinct !== undefined && identity === undefined)) return;
      const text = this.#next === undefined ? rowText(row, this.#block.site, frame) : '';
      if (identity !== undefined) this.#distinct?.note(identity);
      if (this.#next === undefined) {
        if (text === undefined) return;
        memory.take(ENTRY_BYTES + 2 * text.length);
        this.#texts.push(text);
        if (compiled.order.length > 0)
          this.#sortValues.push({ values: compiled.order.map((key) => key.evaluate(frame)) });
        return;
      }
      frame.slots[this.#next.slot] = row;
      this.#isPassing = true;
      frame.work.beginRow();
      frame.work.commit();
    }
    this.#next?.collector.take();
    this.#isPassing = false;
  }

  /** Call after the last row: passes this block's groups on, then finishes the next block. */
  async finish(): Promise<void> {
    if (this.#next === undefined) return;
    const { frame } = this.#execution;
    for (const group of this.#groups?.all() ?? []) {
      this.#groups?.show(group, frame);
      const passing = this.#execution.evaluate(() => this.#pass());
      if (passing instanceof Promise) await passing;
      this.#execution.pacing.noteRows();
      if (this.#execution.pacing.isPauseDue) await this.#execution.pause();
    }
    await this.#next.collector.finish();
  }

  /** Rows of the outermost query. */
  get rows(): GatheredRows {
    return { groups: this.#groups, texts: this.#texts, sortValues: this.#sortValues };
  }
}

/** Collectors from the query that reads items to the outermost. */
function chainOf(execution: Execution): { first: Collector; last: Collector } {
  const build = (block: Block, next?: { collector: Collector; slot: number }): Collector => {
    const collector = new Collector(execution, block, next);
    last ??= collector;
    return block.inner === undefined
      ? collector
      : build(block.inner.block, { collector, slot: block.inner.slot });
  };
  let last: Collector | undefined;
  const first = build(execution.compiled.block);
  return { first, last: last ?? first };
}

/** One page of a blocking query. `access` is undefined for a query without FROM. */
export async function executeGathering(
  execution: Execution,
  access: Access | undefined,
  start: Pick<Continuation, 'after' | 'order'>,
): Promise<QueryPage> {
  const carried = execution.carried.state?.gathered;
  if (carried !== undefined) return giveRows(execution, carried, start);
  const { first, last } = chainOf(execution);
  if (access === undefined) await new ItemRows(execution, first).addAll(0);
  else if (!(await mergePartialGroups(execution, first.groups))) await collect(execution, access, first);
  await first.finish();
  execution.meter.noteGathered(last.rows.groups?.size ?? last.rows.texts.length);
  return giveRows(execution, await sortRows(execution, last.rows), start);
}

/** The groups of the query block that reads the items. */
export async function groupItems(execution: Execution, access: Access): Promise<Groups | undefined> {
  const { first } = chainOf(execution);
  await collect(execution, access, first);
  return first.groups;
}

async function collect(execution: Execution, access: Access, first: Collector): Promise<void> {
  if (await execution.meter.attempt(() => aggregateFromIndexes(execution, access, first))) return;
  for (const source of execution.source.apart ?? [execution.source]) {
    execution.source = source;
    const found = await execution.meter.attempt(() => openColumns(execution, access, -1));
    if (found !== undefined && 'columns' in found) await addColumns(execution, found, first);
    else await readAll(execution, access, first, found);
  }
}

/** Loads and adds all candidates. `known` holds them, if an index has already been asked. */
async function readAll(
  execution: Execution,
  access: Access,
  first: Collector,
  known: Gathered | undefined,
): Promise<void> {
  const { source, epkRange, meter } = execution;
  const scope = { source, access, epkRange, after: -1, meter, isWhole: true };
  const candidates = await chooseCandidates(scope, known);
  const rows = new ItemRows(execution, first);
  try {
    for (;;) {
      const want = execution.nextChunk(false);
      const numbers = await candidates.numbers.next(want);
      await addChunk(execution, candidates, numbers, rows);
      if (numbers.length < want) return;
    }
  } finally {
    await candidates.numbers.close();
  }
}

/** Like `readAll`, but reads the needed properties from their indexes instead of from the items. */
async function addColumns(execution: Execution, table: ColumnRows, first: Collector): Promise<void> {
  assert(first.groups !== undefined, 'a gathering query without a subquery has groups');
  const { numbers } = table;
  const aggregator = new ColumnAggregator(execution.compiled, table, first.groups);
  const items = new RowItems(execution, table);
  const rows = new ItemRows(execution, first);
  for (let from = 0; from < numbers.length; from += aggregator.rowsPerPause) {
    const to = Math.min(numbers.length, from + aggregator.rowsPerPause);
    for (let row = aggregator.addKnown(from, to); row < to; row = aggregator.addKnown(row + 1, to)) {
      const item = items.known(row) ?? (await items.load(row));
      if (item === undefined) continue;
      if (!rows.begin(numbers[row] as ItemNumber, () => execution.holds(item, table))) await rows.goOn();
      aggregator.learn(row, rows.isAdmitted);
      if (rows.isAdmitted) execution.rows.noteHits(1);
      execution.pacing.noteRows(ROWS_LIKE_EVALUATION);
      if (execution.pacing.isPauseDue) await execution.pause();
    }
    await execution.pause();
  }
  execution.noteReused(aggregator.addedCount, table);
}

async function addChunk(
  execution: Execution,
  candidates: Candidates,
  numbers: readonly ItemNumber[],
  rows: ItemRows,
): Promise<void> {
  const { isExact, isConfined } = candidates;
  execution.frame.functions.forget();
  const items = await loadCandidates(execution, numbers, isExact);
  let kept = 0;
  for (const item of items) {
    if (item === undefined) continue;
    const known = { isExact, isConfined, isParsed: true };
    if (!rows.begin(item.number, () => execution.admit(item, known))) await rows.goOn();
    if (rows.isAdmitted) kept++;
    if (execution.pacing.isPauseDue) await execution.pause();
  }
  execution.rows.noteHits(kept);
  candidates.observe?.(items.length, kept);
}

/** Feeds the rows of each item in turn to the first collector. */
class ItemRows {
  /** Whether the current item satisfies the condition. */
  isAdmitted = false;
  readonly #execution: Execution;
  readonly #first: Collector;
  readonly #cursor: RowCursor | undefined;
  #number: ItemNumber = 0;
  #admit: () => boolean = () => true;
  /** Where to resume after a deferred evaluation: whether the cursor has begun, and has found a row. */
  #isBegun = false;
  #hasRow = false;
  #postponed = false;

  constructor(execution: Execution, first: Collector) {
    const { levels } = execution.compiled.reader;
    this.#execution = execution;
    this.#first = first;
    this.#cursor = levels.length > 0 ? new RowCursor(levels, true) : undefined;
  }

  /**
   * Adds an item's rows if `admit`, which loads the item into the frame, returns true. Returns false if the
   * item is not finished yet; the caller must then await `goOn`.
   */
  begin(number: ItemNumber, admit: () => boolean): boolean {
    this.#number = number;
    this.#admit = admit;
    this.isAdmitted = false;
    this.#isBegun = false;
    this.#hasRow = false;
    return this.#advance();
  }

  async goOn(): Promise<void> {
    do {
      if (!this.#postponed) await this.#execution.pause();
      else if ((await this.#execution.settle(this.#step)) === 'end') return;
    } while (!this.#advance());
  }

  async addAll(number: ItemNumber): Promise<void> {
    if (!this.begin(number, () => true)) await this.goOn();
  }

  #advance(): boolean {
    do {
      const found = this.#execution.frame.work.attempt(this.#step);
      this.#postponed = found === LATER;
      if (found === 'end') return true;
      if (found !== 'row') return false;
    } while (!this.#execution.pacing.isPauseDue);
    return false;
  }

  /** Adds the item's next row. */
  readonly #step = (): 'row' | 'end' | 'busy' => {
    const { frame } = this.#execution;
    const { stepsMax } = this.#execution.pacing;
    const cursor = this.#cursor;
    if (!this.isAdmitted && !this.#admit()) return 'end';
    this.isAdmitted = true;
    if (cursor === undefined) {
      this.#first.add(this.#number);
      return 'end';
    }
    if (!this.#isBegun) this.#isBegun = cursor.begin(frame);
    if (!this.#hasRow) {
      const found = cursor.next(frame, stepsMax);
      if (found !== 'row') return found;
      this.#hasRow = true;
      frame.work.beginRow();
    }
    this.#first.add(this.#number);
    this.#hasRow = false;
    this.#execution.pacing.noteRows();
    return 'row';
  };
}

/**
 * Fills the page with the rows after the previous page. A group's position is that of its first item, so
 * groups that appear or vanish between pages do not shift the others.
 */
async function giveRows(
  execution: Execution,
  rows: GatheredRows,
  start: Pick<Continuation, 'after' | 'order'>,
): Promise<QueryPage> {
  const { compiled, frame, page } = execution;
  const { grouping, isDistinct, projection } = compiled.block;
  const sorted = compiled.order.length > 0 ? rows.sortValues : undefined;
  const sortedBefore = sorted && countUpTo(sorted, compiled.order, start.order);
  const distinct =
    isDistinct && grouping !== undefined
      ? new DistinctRows(execution.memory, compiled.block.site)
      : undefined;
  const position = { after: start.after };
  let partial: PartialItem = { number: -1, rows: 0 };
  let isEnd = true;
  const all = rows.groups?.all() ?? rows.texts;
  let callsMadeTo = 0;
  for (const [place, row] of all.entries()) {
    const group = typeof row === 'string' ? undefined : row;
    // Rows from a subquery belong to no single item, and sorted groups are not in item order.
    const origin = sorted === undefined ? (group?.origin ?? 0) : 0;
    if (origin !== partial.number) {
      if (partial.number > position.after) position.after = partial.number;
      partial = { number: origin, rows: 0 };
    }
    const isSeen =
      origin <= start.after || partial.rows < (sortedBefore ?? execution.rows.rowsBefore(origin));
    const isLookedAt = group !== undefined && (!isSeen || distinct !== undefined);
    if (isLookedAt && place >= callsMadeTo) callsMadeTo = await makeCalls(execution, rows.groups, place);
    if (isLookedAt) rows.groups?.show(group, frame);
    const evaluate = () => {
      frame.work.beginRow();
      const value = distinct && projection.value(frame);
      const identity = value === undefined ? undefined : distinct?.unseen(value, frame);
      if (isSeen || (distinct !== undefined && identity === undefined)) return { identity };
      return { identity, text: typeof row === 'string' ? row : projection.project(frame, undefined) };
    };
    const evaluated = execution.evaluate(evaluate);
    const { identity, text } = evaluated instanceof Promise ? await evaluated : evaluated;
    if (identity !== undefined) distinct?.note(identity);
    if (text !== undefined && (page.isClosed || !page.offer(text))) {
      isEnd = false;
      break;
    }
    partial = { number: origin, rows: partial.rows + 1 };
    execution.pacing.noteRows();
    if (execution.pacing.isPauseDue) await execution.pause();
  }
  // Here we know whether rows remain, so we avoid an empty last page. After one, official clients that merge
  // the groups of several ranges believe forever that there are more results.
  if (isEnd || grouping?.keys.length === 0 || !page.isFull) return execution.finish(undefined);
  const place =
    sorted === undefined
      ? { position, partials: [partial] }
      : {
          position: { after: -1, order: positionBehind(sorted, compiled.order, partial.rows) },
          partials: [],
        };
  return execution.finish(execution.continuationAt(place.position, place.partials, { gathered: rows }));
}

/** Calls the user-defined functions for a batch of groups at `from`; returns the index after the batch. */
async function makeCalls(
  { neededCalls, frame, page }: Execution,
  groups: Groups | undefined,
  from: number,
): Promise<number> {
  if (neededCalls === undefined || groups === undefined) return Number.POSITIVE_INFINITY;
  const to = from + Math.max(1, Math.min(GROUPS_PER_CALL, page.missing));
  frame.functions.forget();
  await neededCalls.makeForGroups(groups.all().slice(from, to), (group) => groups.show(group, frame));
  return to;
}

async function countRows(execution: Execution, scope: CandidateScope): Promise<Reply | undefined> {
  const count = await countExactly(execution, scope);
  return count === undefined ? undefined : (accumulator) => accumulator.addRows?.(count);
}

async function readValues(
  execution: Execution,
  numbers: readonly ItemNumber[],
  path: DocumentPath,
): Promise<Value[]> {
  const values: Value[] = [];
  for (const number of numbers) {
    const [item] = await execution.load([number]);
    if (item !== undefined) values.push(valueAt(await execution.inTurns(parseItemSteps(item)), path));
  }
  return values;
}

/** Computes the aggregates from indexes alone. Returns false if that is not possible. */
async function aggregateFromIndexes(
  execution: Execution,
  access: Access,
  first: Collector,
): Promise<boolean> {
  const { compiled, source, epkRange, meter } = execution;
  const { inner, grouping, levels } = compiled.block;
  if (inner !== undefined || levels.length > 0 || grouping === undefined || grouping.keys.length > 0)
    return false;
  if (!access.isExact) return false;
  const answers: Reply[] = [];
  for (const call of grouping.aggregates) {
    const counted = compiled.counted.get(call);
    const scope = { source, access, epkRange, after: -1, meter };
    const answer =
      call.countsRows || counted !== undefined
        ? await countRows(execution, counted === undefined ? scope : countedScope(execution, scope, counted))
        : epkRange === undefined
          ? await aggregateFromIndex(
              { source, access, meter, readValues: (...wanted) => readValues(execution, ...wanted) },
              call,
            )
          : undefined;
    if (answer === undefined) return false;
    answers.push(answer);
  }
  for (const { accumulators } of first.groups?.all() ?? []) {
    accumulators.forEach((accumulator, place) => {
      answers[place]?.(accumulator);
    });
  }
  execution.frame.slots[ITEM_SLOT] = undefined;
  return true;
}

/** Narrows a scope to the items that satisfy the condition of a COUNTIF. */
function countedScope({ frame }: Execution, scope: CandidateScope, counted: Condition): CandidateScope {
  const { indexer } = scope.source;
  return { ...scope, access: intersection([scope.access, bindCondition(counted, indexer, frame)]) };
}
