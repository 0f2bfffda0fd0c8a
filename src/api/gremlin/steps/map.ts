/** Steps that turn each value into other values. */

import { refusesStrictly } from '../../protocol/index.ts';
import { fail } from '../errors.ts';
import type { Layout } from '../graph/layout.ts';
import { cannotBind, literal, token, WITH_OPTIONS } from '../language/syntax.ts';
import {
  Edge,
  Element,
  MapEntry,
  Path,
  Property,
  setOf,
  type Token,
  textOf,
  unfold,
  type Value,
  ValueMap,
  Vertex,
  VertexProperty,
} from '../language/values.ts';
import { expand, flatMapValues, mapping, mapValues, perBatch, projectRows } from '../traversal/flow.ts';
import {
  define,
  modulated,
  modulatorsOf,
  type StepDefinition,
  type StepTable,
  stringsOf,
} from '../traversal/step.ts';
import { operatorOf } from './accumulators.ts';
import { projectLists } from './label.ts';

type Entry = readonly [Value, Value];

/** Applies a `T` or `Column` token. */
export function tokenValue(value: Value, name: string): Value {
  if (name === 'id' || name === 'label') {
    if (value instanceof Element || value instanceof VertexProperty) return value[name];
  } else if (name === 'key' || name === 'value') {
    if (value instanceof Property) return value[name];
  } else if (value instanceof Path) {
    return name === 'keys' ? value.labels.map(setOf) : value.objects;
  } else if (value instanceof ValueMap) {
    const column = value.entries().map((entry) => entry[name === 'keys' ? 0 : 1]);
    return value instanceof MapEntry ? (column[0] ?? null) : column;
  }
  return fail('runtime', `'${textOf(value)}' has no ${name}.`);
}

/**
 * The `T.id`, `T.label` and similar entries of a value's map. `bits` selects them, as a sum of `WithOptions`.
 */
function tokenEntries(value: Value, bits = WITH_OPTIONS.all): Entry[] {
  const names =
    value instanceof VertexProperty ? (['id', 'key', 'value'] as const) : (['id', 'label'] as const);
  return names
    .filter((name) => bits & WITH_OPTIONS[`${name}s`])
    .map((name) => [token(name), tokenValue(value, name)]);
}

/** A vertex has a list under each key; other elements have one value. */
function propertyEntries(
  layout: Layout,
  owner: Value,
  names: string[],
  pick: (property: Property) => Value,
): Entry[] {
  return layout
    .propertiesByName(owner, names)
    .map(([name, list]) => [name, owner instanceof Vertex ? list.map(pick) : pick(list[0] as Property)]);
}

const valueMap = modulated('Boolean? (String* | List)', ['by', 'with'], (step, compiler) => {
  const names = stringsOf(step);
  const [option] = modulatorsOf(step, 'with');
  const tokenBits = option || step.args[0] === true ? Number(option?.[1] ?? WITH_OPTIONS.all) : 0;
  const ring = compiler.ring(step);
  return mapping(async (batch, frame) => {
    const maps = batch.map(({ value }) => [
      ...tokenEntries(value, tokenBits),
      ...propertyEntries(frame.run.graph.layout, value, names, (property) => property.value),
    ]);
    if (step.modulators.length === 0) return maps.map((entries) => new ValueMap(entries));
    const rows = await projectLists(
      maps.map((entries) => entries.map(([, value]) => value)),
      ring,
      batch,
      frame,
    );
    return maps.map((entries, at) =>
      zip(
        entries.map(([key]) => key),
        rows[at] ?? [],
      ),
    );
  });
});

/** Builds a map from keys and values, leaving out the keys whose value is undefined. */
function zip(keys: readonly Value[], values: readonly (Value | undefined)[]): ValueMap {
  const map = new ValueMap();
  for (const [at, value] of values.entries()) if (value !== undefined) map.set(keys[at] ?? null, value);
  return map;
}

function elementMap(layout: Layout, owner: Value, names: string[]): Value {
  const map = new ValueMap(tokenEntries(owner));
  if (owner instanceof Edge) {
    map.set(token('IN'), new ValueMap(tokenEntries(owner.inV)));
    map.set(token('OUT'), new ValueMap(tokenEntries(owner.outV)));
  }
  for (const { key, value } of layout.properties(owner, names)) map.set(key, value);
  return map;
}

function propertyStep(read: (layout: Layout, owner: Value, names: string[]) => Value[]): StepDefinition {
  return define('String* | List', (step, { run }) => {
    const names = [...new Set(stringsOf(step))];
    return flatMapValues((owner) => read(run.graph.layout, owner, names));
  });
}

const project = modulated('String+', ['by'], (step, compiler) => {
  const keys = stringsOf(step);
  const ring = compiler.ring(step);
  const columns = keys.map((_, at) => ring(at));
  return mapping(async (batch, frame) =>
    (await projectRows(columns, batch, frame)).map((row) => {
      const missing = keys.find((_, at) => row[at] === undefined);
      if (
        missing !== undefined &&
        refusesStrictly(
          frame.run.context,
          'gremlin',
          'A by() of project() maps to nothing',
          frame.run.graph.path,
        )
      )
        fail('runtime', `Project By: Next: The provided traverser of key '${missing}' maps to nothing.`);
      return zip(keys, row);
    }),
  );
});

const sack = modulated('Operator?', ['by'], (step, compiler) => {
  if (step.args.length === 0) return mapValues((_, traverser) => traverser.sack);
  const combine = operatorOf(step.args[0] as Token);
  const by = compiler.ring(step)(0);
  return perBatch(async (batch, frame) => {
    const operands = await by(batch, frame);
    return batch.flatMap((traverser, at) =>
      operands[at] === undefined ? [] : traverser.withSack(combine(traverser.sack, operands[at])),
    );
  });
});

const tokenStep = define('', ({ name }) => mapValues((value) => tokenValue(value, name)));
const identity = define('', () => (input) => input);

export const MAP_STEPS: StepTable = {
  id: tokenStep,
  label: tokenStep,
  key: tokenStep,
  value: tokenStep,
  identity,
  toList: identity,
  project,
  sack,
  valueMap,
  properties: propertyStep((layout, owner, names) => layout.properties(owner, names)),
  values: propertyStep((layout, owner, names) =>
    names.length > 0
      ? names.flatMap((name) => layout.values(owner, name))
      : layout.properties(owner).map(({ value }) => value),
  ),
  propertyMap: propertyStep((layout, owner, names) => [
    new ValueMap(propertyEntries(layout, owner, names, (property) => property)),
  ]),
  elementMap: propertyStep((layout, owner, names) => [elementMap(layout, owner, names)]),
  element: define('', (step) =>
    mapValues((value) => (value instanceof Property ? value.owner : cannotBind(step))),
  ),
  constant: define('Value', ({ args }, compiler) => mapping(compiler.value(args[0]))),
  map: define('Child', ({ args }, compiler) => mapping(compiler.value(args[0]))),
  unfold: define('', () => flatMapValues(unfold)),
  inject: define(
    'Value*',
    ({ args }, _, { isStart }) =>
      async function* (input, frame) {
        yield* expand(frame.origins, (origin) => args.map((arg) => origin.moveTo(literal(arg))));
        if (!isStart) yield* input;
      },
  ),
  index: modulated('', ['with'], (step) => {
    const asMap = modulatorsOf(step, 'with')[0]?.[1] === 1;
    return mapValues((value) =>
      asMap ? new ValueMap(unfold(value).entries()) : unfold(value).map((member, at) => [member, at]),
    );
  }),
  loops: define('String?', ({ args }) =>
    mapping((batch, { loops }) => {
      const loop = loops.findLast(({ name }) => args.length === 0 || name === args[0]);
      return batch.map(() => loop?.count ?? 0);
    }),
  ),
};
