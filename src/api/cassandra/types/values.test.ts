import fc from 'fast-check';
import { expect, test } from 'vitest';
import { CqlError } from '../errors.ts';
import { TYPES } from './cql-type.ts';
import { invertKey } from './scalar.ts';
import { formatValue, parseValue, readValue, serialize, sortKey } from './values.ts';

test.each(
  Object.entries({
    bigint: '-9223372036854775808 -4294967297 -1 0 9007199254740993',
    varint: '-99999999999999999999 -129 -128 -1 0 9 10 127 128',
    decimal: '-1e9 -1.11 -1.1 -0.001 0.0 1e-200 0.1 0.101 1.50 10',
    double: '-Infinity -2 -1e-300 -0.0 0 1.5 Infinity NaN',
    text: ' \0 \0\0 a a\0 ab \uffff 😀',
    blob: '0x 0x00 0x0000 0x0001 0x01 0x1001 0xff',
    date: '0001-01-01 1969-12-31 2024-02-29',
    inet: ':: ::1 9.0.0.1 10.0.0.1 fe80::1:0',
    timeuuid: 'ffffffff-0000-1000-8000-000000000000 00000000-0001-1000-8000-000000000000',
  }),
)('%s values sort in both directions and survive serialization', (name, ascending) => {
  const type = TYPES[name];
  const values = ascending.split(' ').map((text) => parseValue(type, text));
  const keys = values.map((value) => sortKey(type, value));
  expect([...new Set(keys)].sort()).toEqual(keys);
  expect(keys.map(invertKey).sort()).toEqual(keys.map(invertKey).reverse());
  expect(values.map((value) => readValue(type, serialize(type, value)))).toEqual(values);
});

test('random bytes are refused, or give a value that survives JSON, text and serialization', () => {
  const composites = ['list', 'map', 'tuple'].map((kind) => ({ kind, parts: [TYPES.blob, TYPES.blob] }));
  const inputs = fc.tuple(
    fc.constantFrom(...Object.values(TYPES), ...composites),
    fc.array(fc.oneof(fc.constant(0), fc.nat(255)), { minLength: 16 }),
    fc.integer({ min: 1, max: 16 }),
  );
  for (const [type, bytes, length] of fc.sample(inputs, 4000)) {
    let value = null;
    try {
      value = readValue(type, Buffer.from(bytes.slice(0, type.scalar?.size ?? length)));
    } catch (error) {
      expect(error).toBeInstanceOf(CqlError);
      continue;
    }
    expect(readValue(type, serialize(type, JSON.parse(JSON.stringify(value))))).toEqual(value);
    if (type.scalar) expect(parseValue(type, formatValue(type, value))).toEqual(value);
  }
});
