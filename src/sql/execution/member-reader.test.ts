import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { runs } from '../../../test/kit/properties.ts';
import { type Json, type JsonObject, parseWithLongs } from '../../base/index.ts';
import { memberOf, type Value } from '../../scan/index.ts';
import type { DocumentPath } from '../binder/document-path.ts';
import { MemberReader } from './member-reader.ts';

function valueAt(item: JsonObject, path: DocumentPath): Value {
  return path.reduce<Value>((value, name) => memberOf(value, name), item);
}

function expectSame(text: string, paths: readonly DocumentPath[]): void {
  const read = new MemberReader(paths).read(Buffer.from(text));
  const whole = parseWithLongs(text) as JsonObject;
  for (const path of paths) expect(valueAt(read, path)).toStrictEqual(valueAt(whole, path));
}

describe('members on paths are what parseWithLongs makes of them', () => {
  test.each<[text: string, ...paths: string[]]>([
    ['{}', 'a'],
    [' { } ', 'a'],
    ['{"a":1,"b":{"a":2}}', 'a', 'b.a', 'b'],
    ['{"b":{"a":2},"a":1}', 'a'],
    ['{"a":[{"b":1}],"b":"{\\"a\\":3}"}', 'a.b', 'a', 'b'],
    ['{"a":{"b":1,"c":2},"a":{"c":3}}', 'a.b', 'a.c'],
    ['{"a":{"b":1},"a":5}', 'a.b'],
    ['{"a":5,"a":{"b":1}}', 'a.b'],
    ['{"\\u0061":1,"b":2}', 'a', 'b'],
    ['{"a":1,"\\u0061":2}', 'a'],
    ['{"a":-0,"b":0,"c":1e400,"d":12345678901234567890,"e":0.1}', 'a', 'b', 'c', 'd', 'e'],
    ['{"a":"\\\\","b":"\\"","c":"","d":"é\\ud83d\\ude00"}', 'a', 'b', 'c', 'd'],
    ['{ "a" :\n[ 1 , { } ]\t, "b" : null , "c" : true }', 'a', 'b', 'c'],
    ['{"":1,"é":{"ü":2}}', '', 'é.ü'],
    ['{"a\\nb":1}', 'a\nb', 'a\\nb'],
    ['{"a\\\\nb":1}', 'a\nb', 'a\\nb'],
    ['{"\ufffd":1}', '\ud800'],
  ])('%s at %s', (text, ...paths) => {
    expectSame(
      text,
      paths.map((path) => path.split('.')),
    );
  });

  test.each(Array.from({ length: 80 }, (_, length) => length))(
    'a string with quotes after %i bytes',
    (length) => {
      const tricky = `${'x'.repeat(length)}\\"${'\\'.repeat(length % 7)}`;
      expectSame(`{"x":${JSON.stringify(tricky)},"a":1,${JSON.stringify(tricky)}:2,"b":3}`, [
        ['a'],
        ['b'],
        ['x'],
      ]);
    },
  );

  const names = fc.constantFrom(
    'a',
    'b',
    'c',
    'ab',
    'é',
    '"',
    '\\',
    'a"b',
    'x'.repeat(40),
    `${'y'.repeat(31)}\\`,
  );
  const space = fc.constantFrom('', '', '', ' ', '\n\t ', '\r');
  const string = fc.oneof(
    fc.string(),
    fc.string({ unit: 'binary' }),
    fc.string({ minLength: 30, maxLength: 70 }),
  );
  const scalar = fc.oneof(
    string.map((value) => JSON.stringify(value)),
    fc.double({ noNaN: true, noDefaultInfinity: true }).map((value) => JSON.stringify(value)),
    fc.integer().map(String),
    fc.constantFrom('-0', '1e400', '-1E-7', '123456789012345678901', 'true', 'false', 'null', '[]', '{}'),
  );
  /** Names as written: every character may be an escape. */
  const name = fc.tuple(names, fc.boolean()).map(([value, isEscaped]) => {
    if (!isEscaped) return JSON.stringify(value);
    const units = Array.from({ length: value.length }, (_, i) =>
      value.charCodeAt(i).toString(16).padStart(4, '0'),
    );
    return `"${units.map((unit) => `\\u${unit}`).join('')}"`;
  });
  const { object } = fc.letrec<{ value: string; array: string; object: string }>((tie) => ({
    value: fc.oneof({ maxDepth: 5 }, scalar, tie('object'), tie('array')),
    array: fc
      .array(fc.tuple(space, tie('value'), space))
      .map((all) => `[${all.map((one) => one.join('')).join()}]`),
    object: fc
      .array(fc.tuple(space, name, space, fc.constant(':'), space, tie('value'), space))
      .map((all) => `{${all.map((one) => one.join('')).join()}}`),
  }));

  test('of random texts', () => {
    const paths = fc.array(fc.array(names, { minLength: 1, maxLength: 3 }), { maxLength: 4 });
    fc.assert(fc.property(object, paths, expectSame), { numRuns: runs(400) });
  });
});

test('nothing but the members on the paths is read', () => {
  const reader = new MemberReader([['a', 'b'], ['c'], ['c', 'd']]);
  const item: Json = { a: { b: 1, x: 2 }, c: { d: 1, e: 2 }, x: 3 };
  expect(reader.read(Buffer.from(JSON.stringify(item)))).toEqual({ a: { b: 1 }, c: { d: 1, e: 2 } });
  expect(new MemberReader([]).read(Buffer.from('{"a":1}'))).toEqual({});
});

test.each(['{"a', '{"a":"x', '{"a":[1,2', '{'])('what is cut off ends with an error: %s', (text) => {
  expect(() => new MemberReader([['b']]).read(Buffer.from(text))).toThrow(SyntaxError);
});

test('a long text is read in pieces', () => {
  const rows = Array.from({ length: 20_000 }, (_, n) => ({ n, text: `"]}${n}` }));
  const item = {
    rows,
    a: { rows, b: 1 },
    long: 'x'.repeat(200_000),
    members: Object.fromEntries(rows.entries()),
    c: 2,
  };
  const text = Buffer.from(JSON.stringify(item));
  const steps = new MemberReader([['a', 'b'], ['c'], ['rows']]).readSteps(text);
  let pieces = 1;
  let step = steps.next();
  for (; step.done !== true; step = steps.next()) pieces++;
  expect(step.value).toEqual({ a: { b: 1 }, c: 2, rows });
  expect(pieces).toBeGreaterThan(text.length / 100_000);
});
