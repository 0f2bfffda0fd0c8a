import { expect, test } from 'vitest';
import { ModelKey } from './model-key.ts';

const typed = (a, annotation) => ({ a, 'a@bson': annotation });
const pair = (x, y) => ({ x, y });
const compound = { paths: ['x', 'y'].map((name) => ['a', name]) };
const partial = { where: { kind: 'equals', path: ['on'], value: true } };

test.each([
  ['missing and null', true, {}, {}, { a: null }],
  ['two missing values, sparse', false, { isSparse: true }, {}, {}],
  ['two nulls, sparse', true, { isSparse: true }, { a: null }, { a: null }],
  ['an element and a scalar', true, {}, { a: [1, 2, 2] }, { a: 2 }],
  ['a nested array and a scalar', false, {}, { a: [[2]] }, { a: 2 }],
  ['two empty arrays', true, {}, { a: [] }, { a: [] }],
  ['fields of one element', true, compound, { a: [pair(1, 2), pair(3, 4)] }, { a: pair(3, 4) }],
  ['fields of different elements', false, compound, { a: [pair(1, 2), pair(3, 4)] }, { a: pair(1, 4) }],
  ['items inside the filter', true, partial, { a: 1, on: true }, { a: 1, on: true }],
  ['an item outside the filter', false, partial, { a: 1, on: true }, { a: 1 }],
  ['a double and a decimal', true, {}, typed(50, 'double'), typed(50, 'decimal:5.00E+1')],
  [
    'longs that round alike',
    false,
    {},
    typed(2 ** 53, 'long:9007199254740992'),
    typed(2 ** 53, 'long:9007199254740993'),
  ],
  ['a binary element and a string', false, {}, typed(['AA=='], ['binary:0']), { a: 'AA==' }],
])('%s collide: %s', (_, collides, options, one, other) => {
  const key = new ModelKey({ name: 'k', paths: [['a']], ...options });
  const textsOf = (item) => key.textsOf(Buffer.from(JSON.stringify(item)));
  expect(textsOf(one).some((text) => textsOf(other).includes(text))).toBe(collides);
});
