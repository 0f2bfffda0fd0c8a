import { expect, test, vi } from 'vitest';
import { finish, type JsonObject } from '../../../base/index.ts';
import { feedBody, isLongBody, resourcePage } from './feed.ts';

test('a feed body is built in steps, from string and byte rows', () => {
  const rows = Array.from({ length: 2_500 }, (_, i) => {
    const text = JSON.stringify({ i, text: i % 3 === 0 ? 'plain' : 'größer 🜚' });
    return i % 2 === 0 ? text : Buffer.from(text);
  });
  const making = feedBody('r=', 'Documents', rows);
  let pieces = 0;
  for (let step = making.next(); ; step = making.next()) {
    pieces += 1;
    if (step.done !== true) continue;
    const { body } = step.value;
    expect(JSON.parse(body.toString())).toEqual({
      _rid: 'r=',
      Documents: rows.map((row) => JSON.parse(String(row))),
      _count: 2_500,
    });
    break;
  }
  expect(pieces).toBeGreaterThan(4);
});

test('a body without rows', () => {
  const { body } = finish(feedBody('', 'Offers', []));
  expect(body.toString()).toBe('{"_rid":"","Offers":[],"_count":0}');
});

test('long rows make a long body, which is built one row at a time', () => {
  const rows = Array.from({ length: 5 }, () => JSON.stringify('x'.repeat(1_030_000)));
  expect(isLongBody(rows)).toBe(true);
  expect(isLongBody(rows.slice(0, 1))).toBe(false);
  // Each is measured, then copied.
  expect([...feedBody('r=', 'Documents', rows)]).toHaveLength(2 * rows.length);
});

test('a row that is a long text is measured and copied in pieces', () => {
  const row = JSON.stringify(`река 🜚 ${'🜚'.repeat(3 << 20)}`);
  const written = vi.spyOn(Buffer.prototype, 'write');
  const { body } = finish(feedBody('r=', 'Documents', ['1', row, '2']));
  const longest = Math.max(...written.mock.calls.map(([text]) => String(text).length));
  written.mockRestore();
  expect(body.toString() === `{"_rid":"r=","Documents":[1,${row},2],"_count":3}`).toBe(true);
  expect(longest, 'characters at one go').toBeLessThan(row.length / 5);
});

function allPages(resources: readonly JsonObject[], itemCountMax: number): string[][] {
  const pages: string[][] = [];
  let continuation: string | undefined;
  do {
    const page = resourcePage(resources, { itemCountMax, continuation });
    pages.push(page.rows.map((row) => (JSON.parse(row) as { id: string }).id));
    continuation = page.continuation;
  } while (continuation !== undefined);
  return pages;
}

test('pages skip nothing where several resources have one rid', () => {
  const rids = ['AQ==', 'Ag==', 'Ag==', 'Ag==', 'Aw=='];
  const resources = rids.map((_rid, place) => ({ id: `AB-1-${place}`, _rid }));
  const ids = resources.map(({ id }) => id);
  for (const size of [1, 2, 3, 4]) expect(allPages(resources.toReversed(), size).flat()).toEqual(ids);
});

test.each(['x', '日'])('a page of large resources ends before the size limit: %s', (letter) => {
  const content = letter.repeat(1_900_000 / Buffer.byteLength(letter));
  const resources = ['AQ==', 'Ag==', 'Aw=='].map((_rid) => ({ id: _rid, _rid, content }));
  expect(allPages(resources, 100)).toEqual([['AQ==', 'Ag=='], ['Aw==']]);
});
