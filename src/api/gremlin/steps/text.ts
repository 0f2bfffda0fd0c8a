/** The string steps. Null passes through; with `Scope.local`, a step changes each member of a list. */
import { fail } from '../errors.ts';
import { type Argument, isLocal } from '../language/syntax.ts';
import {
  checkValueSize,
  displayOf,
  Element,
  stringOf,
  Token,
  type Value,
  VertexProperty,
} from '../language/values.ts';
import { isComplete, mapping, mapValues, type Projection, projectRows } from '../traversal/flow.ts';
import { define, modulated, type StepDefinition, type StepTable } from '../traversal/step.ts';
import { selection } from './label.ts';

/** `%%{name}` is no placeholder. */
const PLACEHOLDER = /(?<!%)%\{([^{}]*)\}/;

function scoped(pattern: string, change: (value: Value, args: readonly Argument[]) => Value): StepDefinition {
  return define(`Scope? ${pattern}`, (step) => {
    const args = step.args.filter((arg) => !(arg instanceof Token));
    const apply = (value: Value): Value => (value === null ? null : change(value, args));
    return mapValues((value) => (isLocal(step) && Array.isArray(value) ? value.map(apply) : apply(value)));
  });
}

function textStep(
  pattern: string,
  change: (text: string, args: readonly Argument[]) => Value,
): StepDefinition {
  return scoped(pattern, (value, args) => change(stringOf(value), args));
}

/** Refuses a result that is too large before it is built. */
export function joinTexts(parts: readonly string[], separator = ''): string {
  checkValueSize(parts.reduce((sum, { length }) => sum + length + separator.length, 0));
  return parts.join(separator);
}

function replace(text: string, [from, to]: readonly Argument[]): string {
  if (typeof from !== 'string' || typeof to !== 'string' || from === '') return text;
  return joinTexts(text.split(from), to);
}

/** A null separator is white space. As in TinkerPop, empty parts are left out, except at the end. */
function split(text: string, [separator]: readonly Argument[]): Value {
  if (separator === '') checkValueSize(16 * text.length);
  const parts = separator === '' ? [...text] : text.split((separator as string | null) ?? /\s+/);
  const keepsLast = separator !== null && parts.length > 1;
  return parts.filter((part, at) => part !== '' || (keepsLast && at === parts.length - 1));
}

const concat = define('(String | Null)* | Child+', ({ args }, compiler) => {
  const columns = [compiler.by(undefined), ...args.map((arg) => compiler.value(arg))];
  return mapping(async (batch, frame) =>
    (await projectRows(columns, batch, frame)).map((row) => {
      if (!isComplete(row)) fail('runtime', 'An argument of concat() maps to nothing.');
      const parts = row.filter((part) => part !== null);
      return parts.length === 0 ? null : joinTexts(parts.map(stringOf));
    }),
  );
});

/** A property of the current element, or else what `select(name)` gives. */
function variable(name: string): Projection {
  const selected = selection(name);
  return async (batch, frame) => {
    const others = await selected(batch, frame);
    return batch.map(({ value }, at) => {
      const hasProperties = value instanceof Element || value instanceof VertexProperty;
      return (hasProperties ? frame.run.graph.layout.values(value, name)[0] : undefined) ?? others[at];
    });
  };
}

/** Each `%{_}` takes the next `by()`. A traverser that lacks a value gives no result. */
const format = modulated('String', ['by'], (step, compiler) => {
  const pieces = (step.args[0] as string).split(PLACEHOLDER);
  const ring = compiler.ring(step);
  let used = 0;
  const columns = pieces.map((piece, at) => {
    if (at % 2 === 0) return compiler.value(piece);
    return piece === '_' ? ring(used++) : variable(piece);
  });
  return mapping(async (batch, frame) =>
    (await projectRows(columns, batch, frame)).map((row) =>
      isComplete(row) ? joinTexts(row.map(displayOf)) : undefined,
    ),
  );
});

export const TEXT_STEPS: StepTable = {
  asString: scoped('', displayOf),
  concat,
  format,
  length: textStep('', (text) => text.length),
  toLower: textStep('', (text) => text.toLowerCase()),
  toUpper: textStep('', (text) => text.toUpperCase()),
  trim: textStep('', (text) => text.trim()),
  lTrim: textStep('', (text) => text.trimStart()),
  rTrim: textStep('', (text) => text.trimEnd()),
  replace: textStep('(String | Null) (String | Null)', replace),
  split: textStep('(String | Null)', split),
  substring: textStep('Number Number?', (text, [start, end = Infinity]) =>
    text.slice(Number(start), Number(end)),
  ),
};
