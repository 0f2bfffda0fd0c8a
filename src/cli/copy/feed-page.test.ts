import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { PageReader } from './feed-page.ts';

const reader = new PageReader({ paths: ['/é/key'], kind: 'Hash', version: 2 });

test('an item loses what the server added, wherever that stands, and nothing else', async () => {
  const properties = fc.dictionary(
    fc.string().map((name) => `p${name}`),
    fc.jsonValue({ maxDepth: 2 }),
  );
  const parts = fc.array(fc.tuple(fc.string(), properties, properties), { maxLength: 4 });
  await fc.assert(
    fc.property(parts, fc.nat(2), (items, indent) => {
      const own = items.map(([id, before, after]) => ({ id, ...before, é: { key: id }, ...after }));
      const Documents = items.map(([id, before, after], _lsn) => {
        return {
          _ts: 1,
          id,
          ...before,
          _rid: 'r',
          _etag: '"e"',
          é: { key: id },
          ...after,
          _lsn,
          _metadata: {},
        };
      });
      const page = JSON.stringify({ _rid: 'Documents', Documents, _count: items.length }, null, indent);
      const found = reader.itemsOf(Buffer.from(page));
      expect(found.map(({ body }) => JSON.stringify(JSON.parse(String(body))))).toEqual(
        own.map((item) => JSON.stringify(item)),
      );
      expect(found.map(({ id, key, lsn }) => [id, key, lsn])).toEqual(
        items.map(([id], at) => [id, [id], at]),
      );
    }),
  );
});

test('escaped names count, and numbers keep their digits', () => {
  const own = '{"\\u0069d":"1","\\u00e9":{"key":1.50},"t":9007199254740993';
  const { id, key, body } = reader.itemOf(Buffer.from(`${own},"\\u005fts":1}`));
  expect([id, key, String(body)]).toEqual(['1', [1.5], `${own}}`]);
});
