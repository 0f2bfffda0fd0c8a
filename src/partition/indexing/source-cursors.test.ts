import { expect, test } from 'vitest';
import { termBytes } from '../../index/index.ts';
import type { TermParts } from './index-reader.ts';
import { type Cursor, NO_VALUES, StoredNumbers, StoredPostings, StoredValues } from './source-cursors.ts';

/** Each value has the same number of items, and only the very last item is visible. */
const VALUES = 9;
const ITEMS = 1_000;
const LAST = VALUES * ITEMS - 1;

function makeScan(): TermParts {
  const parts = Array.from({ length: VALUES }, (_, value) => ({
    term: `p${value}`,
    numbers: Array.from({ length: ITEMS }, (_, at) => value * ITEMS + at),
  }));
  return { next: () => parts.shift(), pending: undefined } as unknown as TermParts;
}

function passing() {
  const hidden = { isEmpty: false, has: (number) => number < LAST };
  const state = { turns: 0, hidden, turn: async () => void state.turns++ };
  return state;
}

const KINDS = {
  postings: (how: ReturnType<typeof passing>): Cursor<unknown> => new StoredPostings(makeScan(), how),
  numbers: (how: ReturnType<typeof passing>): Cursor<unknown> => new StoredNumbers(makeScan(), how),
};

test.each([
  ['postings', { term: `p${VALUES - 1}`, number: LAST }],
  ['numbers', LAST],
] as const)('a cursor finds %s behind many hidden items, and yields meanwhile', async (kind, last) => {
  const how = passing();
  const cursor = KINDS[kind](how);
  expect(await cursor.next(1)).toEqual([last]);
  expect(how.turns).toBeGreaterThanOrEqual(4);
  expect(await cursor.next(1)).toEqual([]);
});

test('values behind many hidden items are found, and other requests may run', async () => {
  const how = passing();
  const scan = makeScan();
  const open = (builder) => async () => {
    const part = scan.next();
    if (part !== undefined) builder.add(termBytes(part.term.padStart(9)), part.numbers);
    return part !== undefined;
  };
  const cursor = new StoredValues(open, how, NO_VALUES);
  expect(await cursor.next(1)).toMatchObject({
    bytes: Buffer.from(`${VALUES - 1}`),
    numbers: Float64Array.of(LAST),
  });
  expect(how.turns).toBeGreaterThanOrEqual(4);
  expect(await cursor.next(1)).toBeUndefined();
});
