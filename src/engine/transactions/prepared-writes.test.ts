import { expect, test } from 'vitest';
import { finish } from '../../base/index.ts';
import { programOfMerge } from '../../resource/index.ts';
import { decodePreparedWrites, encodePreparedWrites } from './prepared-writes.ts';

const body = Buffer.from('{"id":"a"}');

test.each([
  { kind: 'put', body },
  { kind: 'put', body, result: Buffer.from('result') },
  { kind: 'put', body, edits: [{ kind: 'set', path: ['n'], value: 1 }] },
  { kind: 'put', body, ttl: -1 },
  { kind: 'put', body, isUnindexed: true },
  { kind: 'put', body, isUpdate: true },
  { kind: 'delete', isExpiry: true },
  { kind: 'keep', program: programOfMerge([['n', 1]]) },
])('a prepared write keeps its change, and gains no flag: %#', (change) => {
  const scopes = [{ partitionKey: ['p', undefined, null, 1.5], epk: '0A', taken: ['0A/a'] }];
  const writes = [true, false].map((hasItem) => ({ scope: 0, id: 'a', hasItem, change }));
  const prepared = {
    containerRid: 'rid',
    retry: { session: 's', sequence: 7, statement: 0 },
    scopes,
    writes,
  };
  const unset = { isUnindexed: false, isUpdate: false, isExpiry: false };
  expect(finish(decodePreparedWrites(finish(encodePreparedWrites(prepared))))).toEqual({
    ...prepared,
    writes: writes.map((write) => ({ ...write, change: { ...unset, ...change } })),
  });
});
