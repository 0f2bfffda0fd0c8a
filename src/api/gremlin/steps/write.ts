/**
 * Steps that change the graph. Each reads all of its input first, so that it never sees its own writes as
 * input.
 */
import { DatabaseError } from '../../../errors/index.ts';
import { fail } from '../errors.ts';
import { type Condition, farEndAmong } from '../graph/conditions.ts';
import type { Assignment } from '../graph/edits.ts';
import { changedAfterRead } from '../graph/read-set.ts';
import { Predicate } from '../language/predicate.ts';
import {
  type Argument,
  allCalls,
  type Call,
  literal,
  type Step,
  token,
  uses,
  WRITING,
} from '../language/syntax.ts';
import {
  CardinalityValue,
  Edge,
  Element,
  keyOf,
  Property,
  stringOf,
  Token,
  textOf,
  type Value,
  ValueMap,
  Vertex,
} from '../language/values.ts';
import {
  afterBarrier,
  type Batch,
  collect,
  type Flow,
  type Frame,
  hold,
  isComplete,
  type Operator,
  type PerTraverser,
  type Projection,
  paced,
  perBatch,
  projectRows,
  type Run,
  unbulk,
} from '../traversal/flow.ts';
import { type Compiler, define, modulated, modulatorsOf, type StepTable } from '../traversal/step.ts';
import type { Traverser } from '../traversal/traverser.ts';
import { selection } from './label.ts';
import { applyUpdate, conflictOf, isSelfContained } from './update.ts';

function checkWritable(run: Run): void {
  if (!run.isReadOnly) return;
  throw new DatabaseError(
    'Forbidden',
    'Insufficient permissions provided in the authorization header for the corresponding request. ' +
      'Please retry with another authorization header.',
  );
}

type Write = (batch: Batch, frame: Frame, input: Batch) => Promise<Batch>;

async function* writeAll(input: Flow, frame: Frame, write: Write): Flow {
  const all = unbulk(await collect(input, frame.holding), frame.holding);
  const results: Traverser[] = [];
  for await (const batch of all.length === 1 ? [all] : paced([all], frame.run.budget)) {
    for (const result of await write(batch, frame, all)) {
      hold(result, frame.holding);
      results.push(result);
    }
  }
  yield results;
}

/** Finishes all writes before it passes anything on: a later `limit()` does not cut them short. */
function writing(run: Run, write: Write): Operator {
  checkWritable(run);
  return (input, frame) => writeAll(input, frame, write);
}

/** `cardinality` applies unless the value has its own, as `list(5)` does. */
function assignmentOf([key, value]: readonly [Value, Value], cardinality?: string): Assignment {
  const name = key === token('id') || key === token('label') ? textOf(key) : stringOf(key);
  const [own] = value instanceof CardinalityValue ? value.entries() : [];
  return own ? { name, value: own[1], cardinality: textOf(own[0]) } : { name, value, cardinality };
}

/** Reads the evaluated arguments of one `property()`. */
function assignmentsIn(args: Value[]): Assignment[] {
  const cardinality =
    args[0] instanceof Token && args[0].type === 'Cardinality' ? textOf(args.shift() ?? null) : undefined;
  if (args[0] instanceof ValueMap) return args[0].entries().map((entry) => assignmentOf(entry, cardinality));
  const pairs: Assignment[] = [];
  for (let at = 0; at < args.length; at += 2)
    pairs.push(assignmentOf([args[at] ?? null, args[at + 1] ?? null]));
  const { name, value } = pairs[0] as Assignment;
  return [{ name, value, cardinality, meta: pairs.slice(1) }];
}

function assignmentsOf(calls: readonly Call[], compiler: Compiler): PerTraverser<Assignment[]> {
  if (calls.every(isConstant)) {
    const assignments = calls.flatMap(({ args }) => assignmentsIn(args.map(literal)));
    return (batch) => batch.map(() => assignments);
  }
  const columns = calls.flatMap(({ args }) => args.map((arg) => compiler.value(arg)));
  return async (batch, frame) =>
    (await projectRows(columns, batch, frame)).map((row) => {
      if (!isComplete(row)) fail('runtime', 'An argument of property() maps to nothing.');
      return calls.flatMap(({ args }) => assignmentsIn(row.splice(0, args.length)));
    });
}

function isConstant(call: Call): boolean {
  return allCalls(call.args).length === 0;
}

function vertexEnd(value: Value | undefined): Vertex {
  return value instanceof Vertex && value.exists
    ? value
    : fail('runtime', 'Each end of an edge must be an existing vertex.');
}

function edgeEnd(step: Step, name: string, compiler: Compiler): Projection {
  const argument = modulatorsOf(step, name).at(-1)?.[0];
  if (argument === undefined) return compiler.by(undefined);
  return typeof argument === 'string' ? selection(argument) : compiler.value(argument);
}

/** `addV()` or `addE()` with its `property()` calls, as one write. */
function add(step: Step, compiler: Compiler): Operator {
  const { run } = compiler;
  const label = step.args.map((arg) => ({ name: 'property', args: ['label', arg] }));
  const calls = [...label, ...step.modulators.filter(({ name }) => name === 'property')];
  const assignmentsFor = assignmentsOf(calls, compiler);
  const endColumns = step.name === 'addE' ? ['from', 'to'].map((name) => edgeEnd(step, name, compiler)) : [];
  return writing(run, async (batch, frame) => {
    // A key that is repeated in `addV()` keeps all of its values.
    const assignments = (await assignmentsFor(batch, frame)).map((list) =>
      list.map(({ name, value, cardinality = 'list', meta = [] }) => ({ name, value, cardinality, meta })),
    );
    const ends = (await projectRows(endColumns, batch, frame)).map((row) =>
      row.length > 0 ? ([vertexEnd(row[0]), vertexEnd(row[1])] as const) : undefined,
    );
    return run.writer.each(batch, async (traverser, at) =>
      traverser.moveTo(await run.writer.create(assignments[at] ?? [], ends[at])),
    );
  });
}

/** Splits a batch so that no part has the same value twice. */
function inRounds(batch: Batch): Traverser[][] {
  const rounds: Traverser[][] = [];
  const counts = new Map<string, number>();
  for (const traverser of batch) {
    const key = keyOf(traverser.value);
    const round = counts.get(key) ?? 0;
    counts.set(key, round + 1);
    rounds[round] ??= [];
    rounds[round].push(traverser);
  }
  return rounds;
}

const property = define(
  'Cardinality? (Map | ((String | T | Child) (Value | Child))+)',
  (step, compiler, { following }) => {
    const { run } = compiler;
    const isRepeatable = isSelfContained(step.args);
    const groups = [[step]];
    while (following[0]?.name === 'property' && isSelfContained(following[0].args)) {
      const call = following.shift() as Step;
      if (isConstant(call)) groups.at(-1)?.push(call);
      else groups.push([call]);
    }
    const stages = groups.map((calls) => assignmentsOf(calls, compiler));
    const isComputed = groups.length > 1 || !isConstant(step);
    run.graph.known.keepsIdentity = true;
    return writing(run, async (batch, frame, input) => {
      // A computed value must see the earlier updates of the same element.
      for (const round of isComputed ? inRounds(batch) : [batch])
        await applyUpdate({ stages, isRepeatable, input }, round, frame);
      return batch;
    });
  },
);

const drop = define('', (_, { run }, { previous, isRoot }) => {
  checkWritable(run);
  const { writer, graph } = run;
  if (!isRoot) graph.known.keepsIdentity = true;
  const operator = perBatch(async (batch) => {
    const values = batch.map(({ value }) =>
      value instanceof Element || value instanceof Property
        ? value
        : fail('runtime', `'${textOf(value)}' cannot be dropped.`),
    );
    const edits = values.flatMap(
      (value) => (value instanceof Property && writer.editor.dropProperty(value)) || [],
    );
    const [stale] = await writer.update(edits);
    if (stale !== undefined) throw conflictOf(stale);
    const elements = values.filter((value) => value instanceof Element).filter(({ exists }) => exists);
    const gone = await writer.dropElements(elements);
    // The steps after a nested `drop()` assume that this request removed the element. So it is a conflict if
    // another request did, as long as this one can start over or has read the element's properties.
    const lost =
      !isRoot && gone.find((element) => !run.hasWritten() || graph.reads.namesOf(element).length > 0);
    if (lost) throw changedAfterRead(lost);
    return [];
  });
  // Deletes do not disturb a plain scan, so `g.V().drop()` streams.
  return previous.length === 1 && /^[VE]$/.test(previous[0]?.name ?? '') ? operator : afterBarrier(operator);
});

function mapOf(value: Value | undefined): ValueMap {
  if (value === null) return new ValueMap();
  return value instanceof ValueMap ? value : fail('runtime', 'mergeV() and mergeE() take maps.');
}

function propertiesIn(map: ValueMap, cardinality?: string): Assignment[] {
  return map
    .entries()
    .filter(([key]) => key !== token('OUT') && key !== token('IN'))
    .map((entry) => assignmentOf(entry, cardinality));
}

/** The elements that have all entries of `search`, and the given ends. */
async function findMatches(
  { run, holding }: Frame,
  isEdge: boolean,
  search: ValueMap,
  [source, sink]: (Vertex | undefined)[],
): Promise<Element[]> {
  const conditions: Condition[] = propertiesIn(search).map(({ name, value }) => ({
    name,
    predicate: new Predicate('eq', name === 'id' ? textOf(value) : value),
  }));
  if (source && sink) conditions.push(farEndAmong('out', [sink.id]));
  const anchor = source ?? sink;
  const pages = anchor
    ? run.graph.edgesOf([anchor], source ? 'out' : 'in', conditions)
    : run.graph.find(isEdge, conditions);
  const matches: Element[] = [];
  for await (const page of pages) {
    for (const element of page) {
      if (
        element instanceof Edge &&
        ((source && element.outV.key !== source.key) || (sink && element.inV.key !== sink.key))
      )
        continue;
      holding.add(element);
      matches.push(element);
    }
  }
  return matches;
}

const merge = modulated('(Map | Child | Null)?', ['option'], (step, compiler) => {
  const { run } = compiler;
  const isEdge = step.name === 'mergeE';
  const searchFor = step.args.length > 0 ? compiler.value(step.args[0]) : compiler.by(undefined);
  const options = new Map<Argument | undefined, Projection>(
    modulatorsOf(step, 'option').map(([key, value]) => [key, compiler.value(value)]),
  );
  /** The third argument of an `option()`. */
  const cardinalityOf = (option: string): string | undefined =>
    (modulatorsOf(step, 'option').findLast(([key]) => key === token(option))?.[2] as Token | undefined)?.name;
  run.graph.known.keepsIdentity = true;
  const args = [...step.args, ...modulatorsOf(step, 'option').flat()];
  const isRepeatable = isSelfContained(args);
  const hasNestedWrites = uses(args, WRITING);

  async function mergeOne(traverser: Traverser, frame: Frame): Promise<Element[]> {
    const option = async (key: Token, at = traverser) => (await options.get(key)?.([at], frame))?.[0] ?? null;
    const endIn = async (map: ValueMap, direction: string): Promise<Vertex | undefined> => {
      const given = map.get(token(direction));
      if (given === undefined) return undefined;
      if (!isEdge) fail('runtime', 'mergeV() takes no direction.');
      const end = given instanceof Token ? await option(given) : given;
      if (end instanceof ValueMap) return vertexEnd((await findMatches(frame, false, end, []))[0]);
      return vertexEnd(end instanceof Vertex ? end : await run.graph.findOne(false, textOf(end)));
    };
    const search = mapOf((await searchFor([traverser], frame))[0]);
    if (search.entries().some(([, value]) => value instanceof CardinalityValue))
      fail('runtime', 'A cardinality belongs in option(onCreate) or option(onMatch).');
    const [source, sink] = [await endIn(search, 'OUT'), await endIn(search, 'IN')];
    const create = async (): Promise<Element> => {
      const created = mapOf(await option(token('onCreate')));
      if (created.entries().some(([key, value]) => keyOf(search.get(key) ?? value) !== keyOf(value)))
        fail('runtime', 'option(onCreate) cannot override values from merge() argument.');
      const added = new ValueMap(created.entries().filter(([key]) => search.get(key) === undefined));
      const ends = isEdge
        ? ([
            vertexEnd(source ?? (await endIn(created, 'OUT'))),
            vertexEnd(sink ?? (await endIn(created, 'IN'))),
          ] as const)
        : undefined;
      return run.writer.create(
        [...propertiesIn(search), ...propertiesIn(added, cardinalityOf('onCreate'))],
        ends,
      );
    };
    // Equal merges run one at a time: without an id, both would create an element and neither would conflict.
    // A merge with nested writes takes no lock, because they could wait for the same one.
    const keys = hasNestedWrites ? [] : [keyOf([search, source ?? null, sink ?? null])];
    const found = await run.locks.hold({ purpose: 'merge', path: run.graph.path, keys }, () =>
      run.writer.holdMergeLock(keys[0], async (confirm) => {
        const matches = await findMatches(frame, isEdge, search, [source, sink]);
        return matches.length > 0 ? matches : confirm().then(create);
      }),
    );
    if (found instanceof Element) return [found];
    const stages = [
      async ([match]: Batch) => [
        propertiesIn(mapOf(await option(token('onMatch'), match)), cardinalityOf('onMatch')),
      ],
    ];
    for (const element of options.has(token('onMatch')) ? found : [])
      await applyUpdate({ stages, isRepeatable, input: [] }, [traverser.at(element)], frame);
    return found;
  }

  return writing(run, async (batch, frame) => {
    const results: Traverser[] = [];
    for (const traverser of batch)
      for (const element of await mergeOne(traverser, frame)) results.push(traverser.moveTo(element));
    return results;
  });
});

export const WRITE_STEPS: StepTable = {
  addV: modulated('(String | Child)?', ['property'], add),
  addE: modulated('String | Child', ['property', 'from', 'to'], add),
  property,
  drop,
  mergeV: merge,
  mergeE: merge,
};
