/**
 * Steps that read the graph: `V()`, `E()` and *hops*, which follow edges, such as `out()` and `inE()`. The
 * `has()` steps that follow `V()`, `E()` or a hop to edges are pushed down into its index search, and so is
 * what later filters imply (`pushdown.ts`).
 */

import { rounded } from '../../../base/index.ts';
import type { PartitionKey } from '../../../resource/index.ts';
import { fail } from '../errors.ts';
import { type Condition, conditionsKey } from '../graph/conditions.ts';
import type { Direction, Graph } from '../graph/graph.ts';
import type { ItemKey } from '../graph/layout.ts';
import { Predicate } from '../language/predicate.ts';
import { literal, type Step, token } from '../language/syntax.ts';
import { typed } from '../language/typed-number.ts';
import {
  Edge,
  type Element,
  elementKey,
  isScalar,
  plainValue,
  textOf,
  unfold,
  type Value,
} from '../language/values.ts';
import {
  type Batch,
  expand,
  type Flow,
  type Frame,
  flatMapValues,
  mapping,
  mapValues,
  paced,
  type Run,
} from '../traversal/flow.ts';
import { define, type StepDefinition, type StepTable, stringsOf } from '../traversal/step.ts';
import type { Traverser } from '../traversal/traverser.ts';
import { conditionsOf } from './filter.ts';
import { CACHED_LIST_MAX, hopping, hoppingLazily } from './hop.ts';
import { hopOf } from './hop-plan.ts';
import { growingBarrier, lazyBarrier, MERGED_MAX } from './order.ts';
import { requirementsOf } from './pushdown.ts';

/** Removes the filters that directly follow a step, and returns their conditions. */
function takeConditions(following: Step[]): Condition[] {
  const taken: Condition[] = [];
  for (;;) {
    const at = following.findIndex(({ name }) => name !== 'as');
    const conditions = following[at] && conditionsOf(following[at]);
    if (conditions === undefined) return taken;
    taken.push(...conditions);
    following.splice(at, 1);
  }
}

function append<T>(lists: Map<string, T[]>, key: string, value: T): void {
  const list = lists.get(key);
  if (list === undefined) lists.set(key, [value]);
  else list.push(value);
}

/** In a script, `[partitionKey, id]` names one element. Any other list is a list of ids. */
function addressesOf(value: Value, run: Run): (string | ItemKey)[] {
  const { paths, systemKey } = run.graph.layout.definition;
  if (!Array.isArray(value)) return value === null ? [] : [textOf(value)];
  if (
    run.isScript &&
    !systemKey &&
    value.length === paths.length + 1 &&
    value.map(plainValue).every((part) => part === null || isScalar(part))
  )
    return [
      {
        partitionKey: value.slice(0, -1).map(plainValue).map(rounded) as PartitionKey,
        id: textOf(value.at(-1) ?? null),
      },
    ];
  return unfold(value).flatMap((member) => addressesOf(member, run));
}

/** The id, if the step asks for exactly one id and has no other condition. */
function soleId(
  addresses: (string | ItemKey)[],
  conditions: Condition[],
  { scope }: Graph,
): string | undefined {
  const [first] = addresses;
  const isSole = addresses.length === 1 && conditions.length + scope.length === 0;
  return isSole && typeof first === 'string' ? first : undefined;
}

/** The addressed elements, in the order of the addresses. */
async function lookUp(
  { graph, budget, hasWritten }: Run,
  isEdge: boolean,
  addresses: (string | ItemKey)[],
  conditions: Condition[],
): Promise<Element[]> {
  const id = soleId(addresses, conditions, graph);
  const plain = id !== undefined && (await graph.findById(isEdge, id, !hasWritten()));
  if (plain) return plain;
  const ids = addresses.filter((address) => typeof address === 'string');
  const keys = addresses.filter((address) => typeof address !== 'string');
  const read = keys.length > 0 ? await graph.read(isEdge, keys) : [];
  const keyed = read.filter((element) => graph.meets(element, conditions));
  if (addresses.length <= 1 && ids.length === 0) return keyed;
  const found: Element[] = [];
  const holding = budget.holding();
  const hasId = { name: 'id', predicate: new Predicate('within', ids) };
  for await (const page of ids.length > 0 ? graph.find(isEdge, [hasId, ...conditions]) : []) {
    for (const element of page) {
      holding.add(element);
      found.push(element);
    }
  }
  holding.release();
  if (addresses.length === 1) return found;
  const byKey = new Map(keyed.map((element) => [element.key, [element]]));
  const byId = new Map<string, Element[]>();
  for (const element of found) append(byId, element.id, element);
  return addresses.flatMap(
    (address) =>
      (typeof address === 'string'
        ? byId.get(address)
        : byKey.get(elementKey(address.partitionKey, address.id))) ?? [],
  );
}

/** Like `lookUp`. The lookup of a single address uses the hop cache, if the traversal has it. */
async function cachedLookUp(
  run: Run,
  isEdge: boolean,
  addresses: (string | ItemKey)[],
  conditions: Condition[],
): Promise<readonly Element[]> {
  const [address] = addresses;
  const { hops } = run.graph;
  if (hops === undefined || address === undefined || addresses.length > 1)
    return lookUp(run, isEdge, addresses, conditions);
  const isId = typeof address === 'string';
  const read = `${isEdge ? 'E' : 'V'} by ${isId ? 'id' : 'key'} ${conditionsKey(conditions)}`;
  const key = isId ? address : elementKey(address.partitionKey, address.id);
  await hops.catchUp();
  const cached = hops.get(read, key);
  if (cached !== undefined) return cached;
  const found = await lookUp(run, isEdge, addresses, conditions);
  if (found.length > CACHED_LIST_MAX) return found;
  await hops.catchUp();
  const dependsOn = conditions.length > 0 ? 'item' : 'identity';
  hops.put(read, key, { id: isId ? address : address.id, dependsOn, elements: found });
  return found;
}

/** Moves each traverser to each of the elements. */
async function* moveToAll(
  input: Flow,
  { demand }: Frame,
  find: () => AsyncIterable<Element[]> | Iterable<Promise<readonly Element[]>>,
): Flow {
  for await (const batch of input) {
    for await (const page of find()) {
      const successors = (traverser: Traverser): Batch =>
        demand.isMet(traverser.origin) ? [] : page.map((element) => traverser.moveTo(element));
      for (const part of expand(batch, successors)) yield part;
      if (batch.every(({ origin }) => demand.isMet(origin))) break;
    }
  }
}

const REDUCTIONS = new Set(['count', 'sum', 'mean', 'min', 'max', 'groupCount']);

/**
 * If the next steps reduce all elements to one value, as `values('x').sum()` does: the fields that they read.
 */
function reducedFields([first, second]: readonly Step[]): string[] | undefined {
  if (first?.name === 'values' || first?.name === 'label') {
    const names = first.name === 'label' ? ['label'] : stringsOf(first);
    const isReduced =
      second && REDUCTIONS.has(second.name) && second.args.length + second.modulators.length === 0;
    return isReduced && names.length > 0 ? names : undefined;
  }
  if (first?.args.length !== 0) return undefined;
  if (first.name === 'count') return [];
  const key = first.name === 'groupCount' ? first.modulators[0]?.args[0] : undefined;
  if (key === token('label')) return ['label'];
  return typeof key === 'string' ? [key] : undefined;
}

function source(isEdge: boolean): StepDefinition {
  return define('Value*', ({ args }, { run }, { following, isStart, wanted }) => {
    const { graph } = run;
    const conditions = takeConditions(following);
    if (args.length === 0) conditions.push(...requirementsOf(following).conditions);
    const addresses = args.flatMap((arg) => addressesOf(literal(arg), run));
    const id = soleId(addresses, conditions, graph);
    if (id !== undefined) graph.expectId(id);
    const [next] = following;
    const isUnfiltered = args.length + conditions.length + graph.scope.length === 0;
    if (isStart && !isEdge && isUnfiltered && next?.name === 'count' && next.args.length === 0) {
      following.shift();
      return mapping(async () => [typed('Int64', await graph.countVertices())]);
    }
    const reduced = isStart && !isEdge ? reducedFields(following) : undefined;
    const find = () => {
      if (args.length > 0) return [cachedLookUp(run, isEdge, addresses, conditions)];
      return reduced ? graph.findCovered(conditions, reduced) : graph.find(isEdge, conditions, wanted);
    };
    return (input, frame) => moveToAll(input, frame, find);
  });
}

function edgeOf(value: Value): Edge {
  return value instanceof Edge ? value : fail('runtime', `'${textOf(value)}' is not an edge.`);
}

function hop(directions: Direction[], stopsAtEdge: boolean): StepDefinition {
  return define('String* | List', (step, { run }, { previous, following, wanted }) => {
    const conditions = stopsAtEdge ? takeConditions(following) : [];
    if (step.args.length > 0)
      conditions.push({ name: 'label', predicate: new Predicate('within', stringsOf(step)) });
    const plan = hopOf(directions, conditions, stopsAtEdge, following);
    const operator = wanted < Infinity ? hoppingLazily(plan, wanted) : hopping(plan);
    // Merge equal traversers between hops, so that their number cannot exceed the number of vertices.
    const merges =
      /^(out|in|both)$/.test(previous.at(-1)?.name ?? '') &&
      run.keepsBulk &&
      !run.mergeSacks &&
      !previous.some(({ name }) => name === 'order');
    const barrier = wanted < Infinity ? growingBarrier : lazyBarrier(MERGED_MAX);
    return merges ? (input, frame) => operator(paced(barrier(input, frame), run.budget), frame) : operator;
  });
}

export const GRAPH_STEPS: StepTable = {
  V: source(false),
  E: source(true),
  out: hop(['out'], false),
  in: hop(['in'], false),
  both: hop(['out', 'in'], false),
  outE: hop(['out'], true),
  inE: hop(['in'], true),
  bothE: hop(['out', 'in'], true),
  outV: define('', () => mapValues((value) => edgeOf(value).outV)),
  inV: define('', () => mapValues((value) => edgeOf(value).inV)),
  bothV: define('', () => flatMapValues((value) => [edgeOf(value).outV, edgeOf(value).inV])),
  otherV: define('', () =>
    mapValues((value, { cameFrom }) => {
      const { outV, inV } = edgeOf(value);
      return cameFrom?.key === inV.key ? outV : inV;
    }),
  ),
};
