/** Runs SQL without a partition: queries over in-memory lists, and the conditions of partial updates. */

import { finish, type JsonObject, type Steps, WeightedCache } from '../../base/index.ts';
import type { Value } from '../../scan/index.ts';
import { Binder, type Frame } from '../binder/binder.ts';
import { itemAliases, subquerySteps } from '../binder/block.ts';
import { type CompiledQuery, compileQuery, frameFor, windowOf } from '../binder/compiled-query.ts';
import type { ComputedProperties } from '../binder/computed-properties.ts';
import { ITEM_SLOT } from '../binder/frame-layout.ts';
import { compareKeys } from '../binder/order-key.ts';
import type { QueryEnvironment } from '../eval/environment.ts';
import { compilePredicate, type Predicate } from '../eval/evaluate.ts';
import { DistinctRows, Groups } from '../eval/grouping.ts';
import { LATER, LongWork } from '../eval/long-work.ts';
import { RowCursor } from '../eval/row-levels.ts';
import { valueText } from '../eval/row-text.ts';
import { NO_FUNCTIONS } from '../eval/user-functions.ts';
import type { QuerySpec } from '../query-spec.ts';
import { parseCondition } from '../syntax/parser.ts';
import { unsupported } from '../syntax/syntax-error.ts';
import { ENTRY_BYTES, QueryMemory } from './query-memory.ts';

/**
 * Runs a whole query over a short in-memory list, such as databases, containers or offers. ORDER BY may use
 * any expression; ties and unordered rows keep their input order. Returns the JSON text of each row.
 * @throws DatabaseError `BadRequest` as `compileQuery`, and for an invalid count.
 */
export function* resourceSteps(
  spec: QuerySpec,
  resources: readonly JsonObject[],
  environment: QueryEnvironment,
): Steps<string[]> {
  const compiled = compileQuery(spec.query, spec.parameters);
  if (compiled.block.inner !== undefined) throw unsupported('a query in FROM that groups or is DISTINCT');
  if (compiled.tree.isRanked) throw unsupported('ORDER BY RANK over anything but items');
  const frame = frameFor(compiled, spec.parameters, environment);
  const { skip, take } = windowOf(compiled, frame);
  const rows = yield* rowsOver(compiled, frame, resources);
  return rows.slice(skip, take === Number.POSITIVE_INFINITY ? undefined : skip + take);
}

/** Runs `resourceSteps` without yielding. */
export function evaluateOverResources(...query: Parameters<typeof resourceSteps>): string[] {
  return finish(resourceSteps(...query));
}

/** The array elements visited between two yields. */
const STEPS_AT_ONCE = 512;

function* rowsOver(compiled: CompiledQuery, frame: Frame, resources: readonly JsonObject[]): Steps<string[]> {
  const { order, block, predicate } = compiled;
  const { work } = frame;
  const memory = new QueryMemory();
  const groups = block.grouping && new Groups(block.grouping, memory);
  const found: { readonly row: Value; readonly keys: readonly Value[] }[] = [];
  const take = () => {
    found.push({ row: block.projection.value(frame), keys: order.map((key) => key.evaluate(frame)) });
    memory.take(ENTRY_BYTES);
  };
  const cursor = new RowCursor(block.levels, true);
  // A query without FROM has one empty input row.
  for (const item of compiled.readsItems ? resources : [undefined]) {
    frame.slots[ITEM_SLOT] = item;
    work.beginRow();
    if (predicate !== undefined && !(yield* work.settled(() => predicate(frame)))) continue;
    yield* work.settled(() => cursor.begin(frame));
    for (;;) {
      const next = yield* work.settled(() => cursor.next(frame, STEPS_AT_ONCE));
      if (next === 'end') break;
      if (next === 'row') {
        work.countRow();
        yield* work.settled(() => (groups === undefined ? take() : groups.add(frame)));
      }
      yield;
    }
  }
  for (const group of groups?.all() ?? []) {
    groups?.show(group, frame);
    yield* work.settled(take);
  }
  if (order.length > 0) found.sort((a, b) => compareKeys(a.keys, b.keys, order));
  const distinct = block.isDistinct ? new DistinctRows(new QueryMemory(), block.site) : undefined;
  const kept = found.filter(({ row }) => row !== undefined && distinct?.add(row, frame) !== false);
  return kept.flatMap(({ row }) => valueText(row) ?? []);
}

interface ItemCondition {
  readonly holds: Predicate;
  readonly slotCount: number;
  /** The length of the text, plus that of each inlined definition of a computed property. */
  readonly length: number;
}

type Conditions = WeightedCache<string, ItemCondition>;

const CACHE_WEIGHT_MAX = 200_000;
const plainConditions: Conditions = new WeightedCache(CACHE_WEIGHT_MAX);
/** One cache for each set of computed properties, since they change the meaning of a text. */
const computedConditions = new WeakMap<ComputedProperties, Conditions>();

/**
 * Whether an item satisfies the condition of a partial update, `FROM c WHERE …`; without WHERE it always
 * does. `computed` holds the container's computed properties. Returns steps for the caller to run if the
 * evaluation is expensive.
 * @throws DatabaseError `BadRequest` if the text is not a valid condition.
 */
export function matchesCondition(
  text: string,
  item: JsonObject,
  environment: QueryEnvironment,
  computed?: ComputedProperties,
): boolean | Steps<boolean> {
  const conditions = conditionsOf(computed);
  let condition = conditions.get(text);
  if (condition === undefined) {
    condition = compileCondition(text, computed);
    conditions.set(text, condition, condition.length + 200);
  }
  return attemptCondition(condition, item, environment);
}

function attemptCondition(
  { holds, slotCount }: ItemCondition,
  item: JsonObject,
  environment: QueryEnvironment,
): boolean | Steps<boolean> {
  const slots = new Array<Value>(slotCount).fill(undefined);
  slots[ITEM_SLOT] = item;
  const work = new LongWork();
  const frame = { slots, parameters: [], environment, functions: NO_FUNCTIONS, work };
  const found = work.attempt(() => holds(frame));
  return found === LATER ? work.settle(() => holds(frame)) : found;
}

function conditionsOf(computed: ComputedProperties | undefined): Conditions {
  if (computed === undefined) return plainConditions;
  const known = computedConditions.get(computed);
  if (known !== undefined) return known;
  const made: Conditions = new WeightedCache(CACHE_WEIGHT_MAX);
  computedConditions.set(computed, made);
  return made;
}

function compileCondition(text: string, computed: ComputedProperties | undefined): ItemCondition {
  const parsed = parseCondition(text);
  const { from, where, insertedLength } = computed?.inFilter(parsed) ?? { ...parsed, insertedLength: 0 };
  const binder = new Binder(subquerySteps);
  const [source, joined] = from;
  const isItem =
    source?.collection.kind === 'path' && source.collection.path.length === 0 && !source.iterates;
  if (!isItem || joined !== undefined) throw unsupported('FROM with anything but the item');
  for (const name of itemAliases({ from })) binder.declare(name, ITEM_SLOT, { start: 0, end: 0 });
  const holds = where === undefined ? () => true : compilePredicate(where, binder);
  binder.faults.check();
  return { holds, slotCount: binder.layout.slotCount, length: text.length + insertedLength };
}
