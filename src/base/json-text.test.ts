import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { MemberCursor } from './json-text.ts';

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
