import { finish, type JsonObject, type Steps, WeightedCache } from '../../base/index.ts';
import type { Value } from '../../scan/index.ts';
import { Binder, type Frame, ITEM_SLOT } from '../binder/binder.ts';
import { itemAliases, subquerySteps } from '../binder/block.ts';
import { type CompiledQuery, compileQuery, frameFor, windowOf } from '../binder/compiled-query.ts';
import type { ComputedProperties } from '../binder/computed-properties.ts';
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
 * Runs a whole query over a short list that is in memory: databases, containers, offers and the like.
 * Orders by any expressions, ties and unordered rows stay as they were given. The result is JSON text per
 * row.
 * @throws DatabaseError `BadRequest` as `compileQuery`, and for counts that are none.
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

/** The same at one go. */
export function evaluateOverResources(...query: Parameters<typeof resourceSteps>): string[] {
  return finish(resourceSteps(...query));
}

/** Elements looked at between two turns of others. */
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
  // A query without FROM has one row that is nothing.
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
  return kept.map(({ row }) => valueText(row) ?? '');
}

interface ItemCondition {
  readonly holds: Predicate;
  readonly slotCount: number;
  /** Of its text and of the definitions of computed properties, as often as it names them: each is a copy. */
  readonly length: number;
}

type Conditions = WeightedCache<string, ItemCondition>;

const CACHE_WEIGHT_MAX = 200_000;
const plainConditions: Conditions = new WeightedCache(CACHE_WEIGHT_MAX);
/** The same text means something else where a container computes properties. */
const computedConditions = new WeakMap<ComputedProperties, Conditions>();

/**
 * Whether an item satisfies the condition of a partial update, `FROM c WHERE …`; one without WHERE always
 * holds. `computed` are the properties that the item's container computes. What takes long is left to be done
 * in steps.
 * @throws DatabaseError `BadRequest` when the text is no condition.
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
  const found = attemptCondition(condition, item, environment);
  // It may have been put off only for compiling its patterns, which stay. A batch has to refuse what is put
  // off, and should not refuse the first time what it takes ever after.
  return typeof found === 'boolean' ? found : attemptCondition(condition, item, environment);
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
  binder.check();
  return { holds, slotCount: binder.slotCount, length: text.length + insertedLength };
}
