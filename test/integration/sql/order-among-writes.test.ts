import { describe, expect, test } from 'vitest';
import type { JsonObject } from '../../../src/base/index.ts';
import { ArraySource, DEFAULT_POLICY, page, rows } from '../../kit/array-source.ts';
import { LONG } from '../../kit/query-generator.ts';

const POLICY = {
  ...DEFAULT_POLICY,
  compositeIndexes: [[{ path: '/text' }, { path: '/n' }]],
};
/** Texts that an index cannot tell apart, in an order other than that of insertion. */
const OBJECTS = Array.from(
  { length: 20 },
  (_, i): JsonObject => ({ id: String(i), n: 1, text: LONG + String.fromCharCode(97 + ((i * 7) % 20)) }),
);
const FIRST = 6;

/** The ids of the first page, and of all later pages after `change` has modified the items. */
async function idsAround(
  query: string,
  change: (object: JsonObject, isSeen: boolean) => JsonObject,
  objects = OBJECTS,
) {
  const first = await page(new ArraySource(objects, POLICY), query, { itemCountMax: FIRST });
  const seen = first.rows.map((row) => JSON.parse(row.toString()) as string);
  const later = objects.map((object) => change(object, seen.includes(object.id as string)));
  const options = { itemCountMax: 4, continuation: first.continuation ?? '' };
  const rest = await rows(new ArraySource(later, POLICY), query, options);
  return { seen, rest: rest.map((row) => JSON.parse(row) as string) };
}

describe.each(['ORDER BY c.text', 'ORDER BY c.text DESC'])(
  'long texts that differ at their end, %s',
  (order) => {
    const query = `SELECT VALUE c.id FROM c ${order}`;

    test('resume after a page whose items were all deleted', async () => {
      const all = await rows(new ArraySource(OBJECTS, POLICY), query);
      const { seen, rest } = await idsAround(query, (object, isSeen) => (isSeen ? {} : object));
      expect([...seen, ...rest].map((id) => JSON.stringify(id))).toEqual(all);
    });

    test('resume from the old position of the last item, even if it has moved', async () => {
      const end = LONG + (order.endsWith('DESC') ? 'A' : 'z');
      const { seen, rest } = await idsAround(query, (object) => object);
      const last = seen[FIRST - 1];
      const changed = await idsAround(query, (object) =>
        object.id === last ? { ...object, text: end } : object,
      );
      expect(changed.rest).toEqual([...rest, last]);
    });
  },
);

test('an order of several terms misses no row when the last item has moved', async () => {
  const query = 'SELECT VALUE c.id FROM c ORDER BY c.text, c.n';
  const { seen, rest } = await idsAround(query, (object) => object);
  const last = seen[FIRST - 1];
  const changed = await idsAround(query, (object) =>
    object.id === last ? { ...object, text: `${LONG}z` } : object,
  );
  expect(changed.rest).toEqual(expect.arrayContaining([...rest, last]));
});

test('ties in an order of several terms come once when the last item of a page has moved', async () => {
  const equal = OBJECTS.map((object): JsonObject => ({ ...object, text: 'as long as texts often are' }));
  for (const direction of ['', ' DESC']) {
    const query = `SELECT VALUE c.id FROM c WHERE c.n = 1 ORDER BY c.text${direction}, c.n${direction}`;
    const whole = await idsAround(query, (object) => object, equal);
    const last = whole.seen[FIRST - 1];
    const text = direction === '' ? 'a' : 'b';
    const changed = await idsAround(
      query,
      (object) => (object.id === last ? { ...object, text } : object),
      equal,
    );
    expect(changed.rest).toEqual(whole.rest);
  }
});

test('a long text outranks later sort terms, also when the last item of a page has changed', async () => {
  // The first item behind the page has a lower second term than the last one on it.
  const terms = [0, 0, 0, 0, 0, 5, 1];
  const uneven = OBJECTS.map((object, i): JsonObject => ({ ...object, n: terms[(i * 7) % 20] ?? 9 }));
  const query = 'SELECT VALUE c.id FROM c WHERE c.n < 99 ORDER BY c.text, c.n';
  const { seen, rest } = await idsAround(query, (object) => object, uneven);
  const last = seen[FIRST - 1];
  const changed = await idsAround(
    query,
    (object) => (object.id === last ? { ...object, n: 7 } : object),
    uneven,
  );
  expect(changed.rest).toEqual(expect.arrayContaining(rest));
});

/** Texts whose common prefix is longer than a continuation can hold. */
const ALIKE = OBJECTS.map((object): JsonObject => ({ ...object, text: LONG + LONG + object.text }));

test.each(['c.text, c.n', 'c.text DESC, c.n DESC', 'c.text', 'c.text DESC'])(
  'no row is repeated or skipped when the last items of a page have moved: %s',
  async (order) => {
    const query = `SELECT VALUE c.id FROM c ORDER BY ${order}`;
    const { seen, rest } = await idsAround(query, (object) => object, ALIKE);
    for (const count of [1, 2, FIRST - 1, FIRST]) {
      const gone = seen.slice(-count);
      const change = (object: JsonObject): JsonObject =>
        gone.includes(object.id as string) ? { id: object.id as string, text: '' } : object;
      const changed = await idsAround(query, change, ALIKE);
      // The changed items now sort before the position, or after it in a descending order.
      expect(changed.rest.filter((id) => !gone.includes(id))).toEqual(rest);
    }
  },
);

test('no row is repeated or skipped with pages of one row', async () => {
  const query = 'SELECT VALUE c.id FROM c ORDER BY c.text, c.n';
  const all = await rows(new ArraySource(OBJECTS, POLICY), query);
  const found: string[] = [];
  let objects = OBJECTS;
  let continuation: string | undefined;
  do {
    const source = new ArraySource(objects, POLICY);
    const next = await page(source, query, {
      itemCountMax: 1,
      ...(continuation === undefined ? {} : { continuation }),
    });
    const ids = next.rows.map(String);
    found.push(...ids);
    // Every second item is removed as soon as it was returned.
    if (found.length % 2 === 0)
      objects = objects.map((one) => (ids.includes(JSON.stringify(one.id)) ? { id: 'gone', text: '' } : one));
    continuation = next.continuation;
  } while (continuation !== undefined && found.length <= 2 * all.length);
  expect(found).toEqual(all);
});

test.each([3, 4, 5])(
  'the rows of an item come once, even if another item moves before the rest: pages of %i',
  async (itemCountMax) => {
    const objects = OBJECTS.map((object, i): JsonObject => ({ ...object, n: i + 1, t: [1, 2, 3, 4] }));
    const query = 'SELECT VALUE [c.id, t] FROM c JOIN t IN c.t ORDER BY c.n';
    const all = await rows(new ArraySource(objects, POLICY), query);
    const first = await page(new ArraySource(objects, POLICY), query, { itemCountMax: 3 });
    const last = objects[19] as JsonObject;
    const changed = new ArraySource([...objects.slice(0, 19), { ...last, n: 0.5 }], POLICY);
    const rest = await rows(changed, query, { itemCountMax, continuation: first.continuation ?? '' });
    const isOther = (row: string) => !row.startsWith('["19"');
    expect([...first.rows.map(String), ...rest].filter(isOther)).toEqual(all.filter(isOther));
  },
);

test.each([
  ['c.text >= @bound ORDER BY c.text', '', 'n', 'x'],
  ['c.text <= @bound ORDER BY c.text DESC', 'm', 'b', 'a'],
])('a continuation among long texts does not widen a tighter resume filter: %s', async (rest, ...texts) => {
  const [before, bound, text] = texts;
  const source = new ArraySource([...OBJECTS, { id: 'short', text }], POLICY);
  const query = `SELECT VALUE c.id FROM c WHERE ${rest}`;
  const first = await page(source, query, { itemCountMax: FIRST, parameters: { '@bound': before } });
  const options = { continuation: first.continuation ?? '', parameters: { '@bound': bound } };
  expect(await rows(source, query, options)).toEqual(['"short"']);
});
