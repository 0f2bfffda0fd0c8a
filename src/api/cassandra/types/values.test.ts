import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { finish } from '../../../base/index.ts';
import { CqlError } from '../errors.ts';
import { Writer } from './bytes.ts';
import { TYPES } from './cql-type.ts';
import { invertKey } from './scalar.ts';
import { formatValue, parseValue, readValue, readValueSteps, serialize, sortKey } from './values.ts';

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

test('random bytes are refused, or give a value that survives JSON, text and serialization', async () => {
  const composites = ['list', 'map', 'tuple'].map((kind) => ({ kind, parts: [TYPES.blob, TYPES.blob] }));
  const inputs = fc.tuple(
    fc.constantFrom(...Object.values(TYPES), ...composites),
    fc.array(fc.oneof(fc.constant(0), fc.nat(255)), { minLength: 16 }),
    fc.integer({ min: 1, max: 16 }),
  );
  for (const [type, bytes, length] of await fc.sample(inputs, { numRuns: 4000 })) {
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

test.each(['list', 'set', 'map'])('a long %s is read in steps', (kind) => {
  const type = { kind, parts: kind === 'map' ? [TYPES.int, TYPES.int] : [TYPES.int] };
  const keys = Array.from({ length: 3_000 }, (_, n) => (n * 7_919) % 2_001);
  const bytes = serialize(type, kind === 'map' ? keys.map((key, value) => ({ key, value })) : keys);
  expect(finish(readValueSteps(type, bytes))).toEqual(readValue(type, bytes));
  expect([...readValueSteps(type, bytes)].length).toBeGreaterThan(10);
  for (const faulty of [
    bytes.subarray(0, -1),
    Buffer.concat([bytes, bytes]),
    Buffer.from(bytes).fill(255, 0, 1),
  ])
    expect(() => finish(readValueSteps(type, faulty))).toThrow(CqlError);
});

test('the digits of a long blob are decoded', () => {
  const blob = Buffer.alloc(40_001, 'a blob.');
  const digits = Buffer.from(`0x${blob.toString('hex')}ff`);
  expect(
    new Writer()
      .hex(digits, 2, digits.length - 2)
      .finish()
      .equals(blob),
  ).toBe(true);
});
