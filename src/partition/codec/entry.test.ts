import { expect, test } from 'vitest';
import { VersionVector } from '../../causality/index.ts';
import { LogDamagedError } from '../../log/index.ts';
import type { Delete, Put } from '../../merge/index.ts';
import { decodeEntry, encodeEntry, itemKeysIn, peekDot, peekEntry } from './entry.ts';
import { withoutOthers } from './entry-filter.ts';

const HEAD = { dot: { origin: 3, n: 7 }, context: new VersionVector([[2, 5]]), time: 4096 };
const DELETE: Delete = { kind: 'delete', ...HEAD, incarnations: [1027, 2051] };
const PATCH: Put = {
  kind: 'put',
  ...HEAD,
  incarnation: 1027,
  priority: 1.5,
  ttl: 60,
  patch: { base: { origin: 2, n: 5 }, edits: [{ kind: 'set', path: ['a', 'b'], value: { c: [1] } }] },
  body: Buffer.alloc(0),
};

const entries = { 'a delete': [DELETE], 'a patch': [PATCH], 'a transaction': [DELETE, PATCH] };

test.each(Object.entries(entries))('%s survives a round trip', (_, operations) => {
  const changes = operations.map((operation, at) => ({ itemKey: `item ${at}`, operation }));
  const bytes = encodeEntry({ changes });
  expect(decodeEntry(bytes)).toEqual({ changes });
  expect(peekEntry(bytes)).toEqual(HEAD);
  expect([...itemKeysIn(bytes)]).toEqual(changes.map(({ itemKey }) => itemKey));
  expect(peekDot(bytes)).toEqual(HEAD.dot);
});

test.each(Object.entries(entries))('%s can record the versions that it replaced', (_, operations) => {
  const changes = operations.map((operation, at) => ({ itemKey: `item ${at}`, operation }));
  const replaced = operations.map((_operation, at) => (at === 0 ? { origin: 2, n: 4 } : undefined));
  const bytes = encodeEntry({ changes, replaced });
  expect(decodeEntry(bytes)).toEqual({ changes, replaced });
  expect(peekEntry(bytes)).toEqual(HEAD);
  expect([...itemKeysIn(bytes)]).toHaveLength(changes.length);
});

test.each(Object.entries(entries))(
  '%s is stripped of its items for a reader that holds none of them',
  (_, operations) => {
    const changes = operations.map((operation, at) => ({ itemKey: `item ${at}`, operation }));
    const bytes = encodeEntry({ changes });
    const last = changes.at(-1)?.itemKey;
    expect(withoutOthers(bytes, (key) => key === last)).toBe(bytes);
    const rest = withoutOthers(bytes, () => false);
    expect(peekEntry(rest)).toEqual(HEAD);
    expect(decodeEntry(rest).changes).toMatchObject([{ operation: { kind: 'settle', conflicts: [] } }]);
  },
);

test.each(Object.entries(entries))('%s truncated anywhere throws LogDamagedError', (_, operations) => {
  const bytes = encodeEntry({ changes: operations.map((operation) => ({ itemKey: 'item', operation })) });
  for (let length = 0; length < bytes.length; length++)
    expect(() => decodeEntry(bytes.subarray(0, length)), `cut to ${length}`).toThrow(LogDamagedError);
});

test('invalid JSON and an invalid vector throw LogDamagedError', () => {
  const bytes = encodeEntry({ changes: [{ itemKey: 'item', operation: PATCH }] });
  const text = Buffer.from(bytes);
  text.write('!', text.indexOf('{"c"'));
  expect(() => decodeEntry(text)).toThrow(LogDamagedError);
  const vector = Buffer.from(bytes);
  // Format, kind, origin, n, then the vector: how many origins, and the first of them.
  vector[5] = 0;
  expect(() => peekEntry(vector)).toThrow(LogDamagedError);
  expect(() => peekDot(bytes.subarray(0, 3))).toThrow(LogDamagedError);
});
