/**
 * Writes vertices, edges and properties. Each write is one atomic operation on one item. It is optimistic: it
 * fails if what the traversal has read of that element differs in the stored item (see `read-set.ts`).
 */

import {
  isNumeric,
  isSharedDouble,
  type Json,
  type JsonObject,
  parseExact,
  parseWithLongs,
  restoreDigits,
  stringifyJson,
  stringifyWithLongs,
} from '../../../base/index.ts';
import { parseSessionTokens } from '../../../causality/index.ts';
import type { Change, Item, ItemResult, ResultHead } from '../../../engine/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import { checkItemId, MODEL_ID_BYTES_MAX, type PathEdit } from '../../../resource/index.ts';
import type { ApiContext } from '../../protocol/index.ts';
import { imitatesAzure, refusesStrictly } from '../../protocol/index.ts';
import { fail } from '../errors.ts';
import { TypedNumber } from '../language/typed-number.ts';
import { Edge, type Element, elementKey, isScalar, stringOf, Vertex } from '../language/values.ts';
import type { Budget } from '../traversal/budget.ts';
import { addsToList, programOfEdits } from './edit-program.ts';
import { type Assignment, type Edit, Editor, storedValue } from './edits.ts';
import type { Graph } from './graph.ts';
import { BIRTH, type ItemKey } from './layout.ts';
import type { Locks } from './locks.ts';
import { holdMergeLock, type MergeTask } from './merge-lock.ts';
import { changedAfterRead, WriteConflict } from './read-set.ts';
import { tagField } from './type-tags.ts';

const CONCURRENT_WRITES = 256;
const KEEP: Change = { kind: 'keep' };
const DELETE: Change = { kind: 'delete' };

/** An element that was not written because the traversal's reads of it are outdated. */
export interface StaleElement {
  readonly element: Element;
  /** The stored item; undefined if the element was dropped. */
  readonly current: JsonObject | undefined;
}

/**
 * Whether the birth of any later vertex with this id will tell it from this one (see `layout.ts`), so that
 * the drop needs no tombstone. That fails only for a `_birth` from another account, which names a write that
 * the partition has not applied.
 */
function hasLocalMarks({ item }: Element, { sessionToken, rangeId }: ResultHead): boolean {
  if (typeof item[BIRTH] !== 'string') return true;
  const [, origin, n] = /^(\d+):(\d+)/.exec(String(item[BIRTH])) ?? [];
  const applied = parseSessionTokens(sessionToken, [rangeId]);
  return origin !== undefined && applied?.covers({ origin: Number(origin), n: Number(n) }) === true;
}

export class GraphWriter {
  /** Whether a write has taken effect, or may have. */
  hasWritten = false;
  readonly editor: Editor;
  /** The properties that a `PartitionStrategy` gives to new elements. */
  readonly defaults: Assignment[] = [];
  readonly #graph: Graph;
  readonly #context: ApiContext;
  readonly #budget: Budget;
  readonly #locks: Locks;
  /** The etag of the traversal's last update, by element key. */
  readonly #ownEtags = new Map<string, unknown>();

  constructor(graph: Graph, context: ApiContext, budget: Budget, locks: Locks) {
    // Azure stores no type tags.
    const storesTypes = !imitatesAzure(context);
    this.editor = new Editor(graph.layout, context.runtime, storesTypes);
    this.#locks = locks;
    this.#graph = graph;
    this.#context = context;
    this.#budget = budget;
  }

  /**
   * Runs writes concurrently, so that they share group commits. Throws only after the started ones have
   * ended.
   */
  async each<T, R>(inputs: readonly T[], write: (input: T, index: number) => Promise<R>): Promise<R[]> {
    if (inputs.length === 1) {
      await this.#budget.spend(4_000);
      return [await write(inputs[0] as T, 0)];
    }
    const results: R[] = [];
    while (results.length < inputs.length) {
      const started: Promise<PromiseSettledResult<R>[]>[] = [];
      for (const input of inputs.slice(results.length, results.length + CONCURRENT_WRITES)) {
        await this.#budget.spend(4_000);
        started.push(Promise.allSettled([write(input, results.length + started.length)]));
      }
      for (const outcome of (await Promise.all(started)).flat()) {
        if (outcome.status === 'rejected') throw outcome.reason;
        results.push(outcome.value);
      }
    }
    return results;
  }

  holdMergeLock<T>(name: string | undefined, task: MergeTask<T>): Promise<T> {
    return holdMergeLock(
      { context: this.#context, budget: this.#budget, path: this.#graph.path },
      name,
      task,
    );
  }

  /** Creates a vertex, or an edge between `ends`. The assignments may include `id` and `label`. */
  async create(assignments: readonly Assignment[], ends?: readonly [Vertex, Vertex]): Promise<Element> {
    const graph = this.#graph;
    const { layout, path } = graph;
    const item: JsonObject = {
      id: this.#context.runtime.uuid(),
      label: ends ? 'edge' : 'vertex',
    };
    if (ends) layout.addEdgeFields(item, ...ends);
    const all = [...this.defaults, ...assignments];
    const isIdentity = ({ name }: Assignment): boolean =>
      name === 'id' || name === 'label' || (layout.keyNames.includes(name) && !(ends && layout.isColocated));
    for (const { name, value: given } of all.filter(isIdentity)) {
      const value = given instanceof TypedNumber && !given.isRounded ? given.value : given;
      if (!isScalar(value))
        fail('runtime', `'${name}' must be a string, a boolean, a double or an integer of up to 64 bits.`);
      const isInteger = Number.isSafeInteger(value) || (isNumeric(value) && isSharedDouble(Number(value)));
      if (name === 'id') item.id = isInteger ? String(value) : stringOf(value);
      else item[name] = name === 'label' ? stringOf(value) : storedValue(value);
    }
    for (const assignment of all) if (!isIdentity(assignment)) this.editor.assign(item, assignment);
    const partitionKey = layout.partitionKeyOf(item);
    const lacksKey = !ends && !layout.definition.systemKey && partitionKey.includes(undefined);
    if (lacksKey && refusesStrictly(this.#context, 'gremlin', 'A vertex without a partition key value', path))
      fail('runtime', "Cannot add a vertex where the partition key property has value 'null'.");
    checkItemId(item.id, MODEL_ID_BYTES_MAX);
    const body = this.#encode(item);
    const birthName = ends ? undefined : BIRTH;
    const creating = graph.steps.write(() => graph.items.create({ path, partitionKey, body, birthName }));
    const result = await creating.catch((error: unknown) => {
      if (error instanceof DatabaseError && error.code === 'Conflict')
        throw new WriteConflict(error.code, error.message, elementKey(partitionKey, String(item.id)));
      this.hasWritten = true;
      throw error;
    });
    this.hasWritten = true;
    graph.charge += result.charge;
    const text = String(result.body);
    const stored = parseWithLongs(text) as JsonObject;
    const element = graph.known.remember(
      ends ? new Edge(stored, partitionKey, ...ends) : new Vertex(stored, partitionKey),
      text.length,
    );
    element.isCreated = true;
    element.isWritten = true;
    return element;
  }

  /**
   * Commits all edits of each element as one write. Returns the elements that were stale, and so not written.
   */
  async update(edits: readonly Edit[]): Promise<StaleElement[]> {
    const groups = new Map<string, [Edit, ...Edit[]]>();
    for (const edit of edits) {
      const group = groups.get(edit.element.key);
      if (group === undefined) groups.set(edit.element.key, [edit]);
      else group.push(edit);
    }
    const { path } = this.#graph;
    const stale = await this.each([...groups], ([key, group]) =>
      this.#locks.hold({ purpose: 'write', path, keys: [key], isShared: true }, () => this.#update(group)),
    );
    return stale.flat();
  }

  /**
   * Drops elements, and returns those that no longer existed. A vertex's edges are deleted first, so that a
   * retry after a failure still finds the vertex. The lock keeps other traversals from updating it in
   * between.
   */
  dropElements(given: readonly Element[]): Promise<Element[]> {
    const elements = [...new Map(given.map((element) => [element.key, element])).values()];
    const vertices = elements.filter((element) => element instanceof Vertex);
    const { path, reads } = this.#graph;
    const gone = new Set<Element>();
    const marked = new Set<Element>();
    const ifUnchanged = (change: Change) => async (element: Element) => {
      const found = { isGone: false, isStale: false };
      const head = await this.#modify(element, (current) => {
        found.isGone = current === undefined;
        found.isStale =
          current !== undefined &&
          !this.#readsHold(element, parseWithLongs(current.body.toString()) as JsonObject);
        return found.isStale ? KEEP : { ...change, guard: this.#conditionOn([element]) };
      });
      if (found.isStale) throw changedAfterRead(element);
      if (found.isGone) gone.add(element);
      if (change === KEEP && hasLocalMarks(element, head)) marked.add(element);
      if (change === DELETE) this.#graph.known.forget(element.key);
    };
    return this.#locks.hold({ purpose: 'write', path, keys: vertices.map(({ key }) => key) }, async () => {
      await this.each(
        elements.filter((element) => element instanceof Edge),
        ifUnchanged(DELETE),
      );
      const { multipleWriteRegions, regions } = this.#context.engine.account;
      const needsTombstones = multipleWriteRegions && regions.length > 1;
      await this.each(
        vertices.filter((vertex) => needsTombstones || reads.includes(vertex)),
        ifUnchanged(KEEP),
      );
      const present = vertices.filter((vertex) => !gone.has(vertex));
      await this.#dropEdgesOf(present);
      const unmarked = present.filter((vertex) => needsTombstones && !marked.has(vertex));
      await this.each(unmarked, (vertex) => this.#writeTombstone(vertex));
      await this.each(present, ifUnchanged(DELETE));
      for (const element of given) element.exists = false;
      for (const { key } of gone) this.#graph.known.forget(key);
      return [...gone];
    });
  }

  async #dropEdgesOf(vertices: readonly Vertex[]): Promise<void> {
    const { layout } = this.#graph;
    const dropped = new Set(vertices.map(({ key }) => key));
    for (const direction of vertices.length > 0 ? (['out', 'in'] as const) : []) {
      for await (const { rows } of this.#graph.edgeRows(vertices, direction, [])) {
        await this.each(rows, async (row) => {
          const item = parseWithLongs(row.toString()) as JsonObject;
          const partitionKey = layout.partitionKeyOf(item);
          const isAdjacent = layout
            .endsOf(item, partitionKey)
            .some((end) => dropped.has(elementKey(end.partitionKey, end.id)));
          if (item._isEdge === true && isAdjacent) await this.#delete({ id: String(item.id), partitionKey });
        });
      }
    }
  }

  /**
   * Records a drop, so that an edge that another region adds meanwhile cannot attach to a new vertex with
   * this id.
   */
  async #writeTombstone(vertex: Vertex): Promise<void> {
    const tombstone = this.#graph.layout.tombstoneOf(vertex, String(vertex.item._rid));
    const body = this.#encode(tombstone.item);
    try {
      await this.#modify(tombstone, () => ({ kind: 'put', body, isUnindexed: true }));
    } catch (error) {
      // A unique key policy can refuse the tombstone, which must not prevent the drop.
      if (!(error instanceof DatabaseError) || error.kind.status !== 409) throw error;
    }
  }

  async #delete(key: ItemKey): Promise<void> {
    await this.#modify(key, () => DELETE);
    this.#graph.known.forget(elementKey(key.partitionKey, key.id));
  }

  /** A write is conditional if its traversal has read a property of the element other than its key. */
  #conditionOn(copies: readonly Element[]): Change['guard'] {
    const { layout, reads } = this.#graph;
    const hasRead = copies.some((element) => reads.namesOf(element).some((name) => !layout.isFixed(name)));
    return hasRead ? 'condition' : undefined;
  }

  #readsHold(element: Element, current: JsonObject): boolean {
    const { layout, reads } = this.#graph;
    if (current._etag !== element.item._etag) {
      // This traversal wrote the stored version itself, through another object for the same element.
      if (current._etag === this.#ownEtags.get(element.key)) return true;
      // A client that projects `_etag` handles conflicts itself, so this error is not a `WriteConflict`.
      if (layout.systemProperties.has('_etag'))
        throw new DatabaseError('PreconditionFailed', changedAfterRead(element).message);
    }
    // Compare the values even if the etag is equal: a merge with another region's edits keeps the winner's
    // etag.
    return reads.holds(element, current);
  }

  /**
   * Writes one element. It tells the engine which fields changed, so that regions can merge updates of
   * others.
   */
  async #update(group: readonly [Edit, ...Edit[]]): Promise<StaleElement[]> {
    const copies = [...new Set(group.map(({ element }) => element))];
    const properties = [...new Set(group.flatMap(({ names }) => names))];
    let stale: StaleElement[] = [];
    const { body } = await this.#modify(group[0].element, (current) => {
      const item = current && (parseWithLongs(current.body.toString()) as JsonObject);
      const isValid = item !== undefined && copies.every((element) => this.#readsHold(element, item));
      stale = isValid ? [] : copies.map((element) => ({ element, current: item }));
      if (!isValid) return KEEP;
      const tagsIn = () => properties.map(tagField).filter((name) => Object.hasOwn(item, name));
      const earlierTags = tagsIn();
      for (const edit of group) edit.apply(item);
      const edited = [...new Set([...properties, ...earlierTags, ...tagsIn()])];
      const edits = edited.map(
        (name): PathEdit =>
          Object.hasOwn(item, name)
            ? { kind: 'set', path: [name], value: item[name] ?? null, isAppend: addsToList(group, name) }
            : { kind: 'remove', path: [name] },
      );
      if (edits.length === 0) return KEEP;
      // The SQL API may have written numbers that a double does not hold.
      const untouched = parseExact(String(current?.body)) as JsonObject;
      const { account } = this.#context.engine;
      const program =
        account.multipleWriteRegions && account.regions.length > 1
          ? programOfEdits(group, edited, untouched, item)
          : undefined;
      for (const name of edited) delete untouched[name];
      return {
        kind: 'put',
        body: this.#encode(restoreDigits(item, untouched), stringifyJson),
        edits,
        program,
        guard: this.#conditionOn(copies),
      };
    });
    if (stale.length > 0) return stale;
    const text = String(body);
    for (const element of copies) {
      this.#budget.reserve(2 * Math.max(0, text.length - element.bytes));
      element.item = parseWithLongs(text) as JsonObject;
      element.bytes = text.length;
      this.#ownEtags.set(element.key, element.item._etag);
      element.isWritten = true;
    }
    return [];
  }

  #encode(item: Json, stringify: (item: Json) => string = stringifyWithLongs): Buffer {
    const body = Buffer.from(stringify(item));
    this.#budget.addWork(body.length);
    return body;
  }

  async #modify(
    { id, partitionKey }: ItemKey,
    change: (current: Item | undefined) => Change,
  ): Promise<ItemResult> {
    try {
      const { steps, items, path } = this.#graph;
      const modify = () => items.modify({ path, id, partitionKey }, change);
      const result = await steps.write(modify, ({ status }) => status !== 304);
      this.#graph.charge += result.charge;
      if (result.status !== 304) this.hasWritten = true;
      return result;
    } catch (error) {
      this.hasWritten = true;
      throw error;
    }
  }
}
