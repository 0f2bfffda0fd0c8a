import { expect, test } from 'vitest';
import { DateTime, doc, fromItem, toItem } from '../bson/index.ts';
import { RowDecoder } from './row-matcher.ts';

const stored = toItem(
  doc({
    _id: 1n,
    id: 'x"}',
    1: 2.5,
    nested: { at: [new DateTime(1)] },
    at: new DateTime(2),
    é: null,
    '~': 3,
  }),
);
const writtenAsItem = { id: 'a'.repeat(24), 1: 2, ttl: 5, at: 'x', 'at@bson': 'date' };

test.each(['_id', 'id 1', 'at', 'nested absent', 'é at', '~ ttl', 'at@bson'])(
  'decoding only %s equals parsing all',
  (names) => {
    const fields = new Set(names.split(' '));
    for (const item of [stored, writtenAsItem]) {
      for (const indent of [0, 2]) {
        const row = Buffer.from(JSON.stringify(item, null, indent));
        expect(new RowDecoder(fields).decode(row)).toEqual(fromItem(item, fields));
      }
    }
  },
);
