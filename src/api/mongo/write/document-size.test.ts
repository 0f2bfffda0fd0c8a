import { expect, test } from 'vitest';
import { LARGE_ITEM_LIMITS } from '../../../resource/index.ts';
import { bsonSize, MIN_KEY, Regex, toItemText, UNDEFINED } from '../bson/index.ts';
import { BSON_BYTES_MAX } from '../wire/message.ts';

/** The names that take the most JSON for their BSON: the empty one, and single control characters. */
const NAMES = ['', ...Array.from({ length: 31 }, (_, at) => String.fromCharCode(at + 1))];
const filledWith = (value) => new Map(NAMES.map((name) => [name, value]));

test.each([MIN_KEY, UNDEFINED, new Regex(''), '\u0001'.repeat(100)])(
  'the JSON of 16 MiB of the most wasteful fields fits an item (%#)',
  (value) => {
    const document = filledWith(filledWith(value));
    const growth = Buffer.byteLength(toItemText(document)) / bsonSize(document);
    expect(growth).toBeGreaterThan(5);
    expect(growth * BSON_BYTES_MAX).toBeLessThan(LARGE_ITEM_LIMITS.bytesMax);
  },
);
