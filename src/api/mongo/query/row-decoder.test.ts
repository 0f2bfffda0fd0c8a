import { expect, test } from 'vitest';
import { DateTime, doc, fromItem, toItem } from '../bson/index.ts';
import { rowDecoder } from './row-decoder.ts';

const item = toItem(
  doc({ _id: 1n, id: 'x"}', 1: 2.5, nested: { at: [new DateTime(1)] }, at: new DateTime(2), é: null }),
);

test.each(['_id', 'id 1', 'at', 'nested absent', 'é at'])('skipping to %s equals parsing all', (names) => {
  const fields = new Set(names.split(' '));
  for (const indent of [0, 2])
    expect([...rowDecoder(fields)(Buffer.from(JSON.stringify(item, null, indent)))]).toEqual([
      ...fromItem(item, fields),
    ]);
});
