import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { endOfValue, endOfValueBefore, MemberCursor, valueIn } from './json-text.ts';

test('a cursor visits the members that JSON.parse finds, and stays at the end of its object', async () => {
  const name = fc.string({ unit: fc.constantFrom(...'\\"{}:,é a') });
  await fc.assert(
    fc.property(fc.dictionary(name, fc.jsonValue({ maxDepth: 2 })), fc.nat(2), (object, indent) => {
      const json = JSON.stringify(object, null, indent);
      const cursor = new MemberCursor(Buffer.from(`{"outer": ${json},"later":1}`), '{"outer":'.length);
      const members = [];
      while (cursor.next()) members.push([cursor.name(), cursor.value()]);
      expect(members).toEqual(Object.entries(JSON.parse(json)));
      expect(cursor.next()).toBe(false);
      expect(String(cursor.text.subarray(cursor.from))).toBe('},"later":1}');
    }),
  );
});

test('seek passes over values and nested members, and decodes names', () => {
  const cursor = new MemberCursor(Buffer.from('{"a":"id","b":{"id":1},"\\u0069d":2}'));
  expect([cursor.seek('id'), cursor.value(), cursor.seek('id')]).toEqual([true, 2, false]);
});

test('a long array of numbers ends where it does, whatever follows the numbers', () => {
  for (const count of [1, 38, 39, 40, 500]) {
    for (const rest of ['', ',"]"', ',[1],2', ',{},{}', ',{"a":[]}', ', null ', ',1e-7', ',[[],"[{"]']) {
      const array = `[${Array(count).fill(0.25)}${rest}]`;
      for (const value of [array, `{"a":${array},"b":[${array},${array}]}`]) {
        const text = Buffer.from(`[${value},"]",[1]]`);
        const ends = [-1, 0].map((more) => endOfValueBefore(text, 1, 1 + value.length + more));
        expect([endOfValue(text, 1), ...ends]).toEqual([1 + value.length, -1, 1 + value.length]);
      }
    }
  }
});

test('a number of any spelling has the value that JSON.parse gives', async () => {
  const spelled = fc.stringMatching(/^-?(0|[1-9]\d{0,20})(\.\d{1,25})?([eE][+-]?\d{1,2})?$/);
  const printed = fc.double({ noNaN: true, noDefaultInfinity: true }).map(String);
  await fc.assert(
    fc.property(fc.oneof(spelled, printed), fc.constantFrom('', ',1234', '}'), (number, rest) => {
      expect(valueIn(Buffer.from(number + rest), 0, number.length)).toBe(JSON.parse(number));
    }),
  );
});
