/** The string steps. Null passes through; with `Scope.local`, a step changes each member of a list. */

import type { Steps } from '../../../base/index.ts';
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
import { isComplete, mapping, mapValuesInSteps, type Projection, projectRows } from '../traversal/flow.ts';
import { mapMembers } from '../traversal/large-values.ts';
import { define, modulated, type StepDefinition, type StepTable } from '../traversal/step.ts';
import { selection } from './label.ts';

/** `%%{name}` is no placeholder. */
const PLACEHOLDER = /(?<!%)%\{([^{}]*)\}/;

const PARTS_PER_STEP = 1_024;

/** A change gives a scalar at once, or steps. */
type Change<T> = (value: T, args: readonly Argument[]) => string | number | Steps<Value>;

function* changed(
  value: Value,
  change: Change<Value>,
  args: readonly Argument[],
  isOfMembers: boolean,
): Steps<Value> {
  if (value === null) return null;
  if (!isOfMembers || !Array.isArray(value)) {
    const result = change(value, args);
    return typeof result === 'object' ? yield* result : result;
  }
  const results: Value[] = [];
  for (const member of value)
    if (results.push(yield* changed(member, change, args, false)) % PARTS_PER_STEP === 0) yield;
  return results;
}

function scoped(pattern: string, change: Change<Value>): StepDefinition {
  return define(`Scope? ${pattern}`, (step) => {
    const args = step.args.filter((arg) => !(arg instanceof Token));
    return mapValuesInSteps((value) => changed(value, change, args, isLocal(step)));
  });
}

function textStep(pattern: string, change: Change<string>): StepDefinition {
  return scoped(pattern, (value, args) => change(stringOf(value), args));
}

/** Refuses a result that is too large before it is built. */
export function joinTexts(parts: readonly string[], separator = ''): string {
  checkValueSize(parts.reduce((sum, { length }) => sum + length + separator.length, 0));
  return parts.join(separator);
}

/** Splits a text, and passes the parts to `take` in groups. An empty separator gives code points. */
function* splitSteps(text: string, separator: string | null, take: (parts: string[]) => void): Steps<void> {
  const space = /\s/g;
  const endAfter = (start: number): number => {
    if (separator === null) {
      space.lastIndex = start;
      return space.exec(text)?.index ?? -1;
    }
    if (separator !== '') return text.indexOf(separator, start);
    const end = start + ((text.codePointAt(start) ?? 0) > 0xffff ? 2 : 1);
    return end < text.length ? end : -1;
  };
  const parts: string[] = [];
  let start = 0;
  for (let end = endAfter(0); end >= 0; end = endAfter(start)) {
    parts.push(text.slice(start, end));
    start = end + (separator?.length ?? 1);
    if (parts.length < PARTS_PER_STEP) continue;
    take(parts.splice(0));
    yield;
  }
  take([...parts, text.slice(start)]);
}

export function* reversedText(text: string): Steps<string> {
  const pieces: string[] = [];
  yield* splitSteps(text, '', (parts) => pieces.push(parts.reverse().join('')));
  return pieces.reverse().join('');
}

function* replace(text: string, [from, to]: readonly Argument[]): Steps<string> {
  if (typeof from !== 'string' || typeof to !== 'string' || from === '') return text;
  let result: string | undefined;
  yield* splitSteps(text, from, (parts) => {
    result = (result === undefined ? '' : result + to) + joinTexts(parts, to);
    checkValueSize(result.length);
  });
  return result as string;
}

/** A null separator is white space. As in TinkerPop, empty parts are left out, except at the end. */
function* split(text: string, [separator]: readonly Argument[]): Steps<Value> {
  const kept: string[] = [];
  let endsEmpty = false;
  yield* splitSteps(text, separator as string | null, (parts) => {
    for (const part of parts) if (part !== '') kept.push(part);
    endsEmpty = parts.at(-1) === '';
    checkValueSize(16 * kept.length);
  });
  if (endsEmpty && separator !== null && text !== '') kept.push('');
  return kept;
}

function* displayed(value: Value): Steps<string> {
  return Array.isArray(value) ? `[${(yield* mapMembers(value, displayOf)).join(', ')}]` : displayOf(value);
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
  asString: scoped('', displayed),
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
