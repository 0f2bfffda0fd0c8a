import { expect, test } from 'vitest';
import { Decimal128, doc, show } from '../bson/index.ts';
import { compileFilter } from '../match/index.ts';
import { compileUpdate } from './index.ts';

const context = { nowMs: 0, random: () => 0 };
const stored = () => doc({ _id: 1, n: 1, l: [1, 2, 3] });
const compile = (update, arrayFilters = []) =>
  compileUpdate(doc({ update }).get('update'), context, {
    arrayFilters: arrayFilters.map(doc),
    matcher: compileFilter(doc({ l: 2 }), context),
  });

test.each([
  [{ $set: { z: 1, 'a.b': 2 } }, { n: 1, l: [1, 2, 3], a: { b: 2 }, z: 1 }],
  [{ $inc: { 'l.$': 5 }, $unset: { n: 1, 'l.0': 1 } }, { l: [null, 7, 3] }],
  [{ $mul: { 'l.$[x]': 2 } }, { n: 1, l: [1, 4, 6] }, [{ x: { $gt: 1 } }]],
  [
    { $push: { l: { $each: [9], $sort: -1, $slice: 2 } }, $rename: { n: 'm' } },
    { l: [9, 3], m: 1 },
  ],
  [
    { $pull: { l: { $lt: 3 } }, $addToSet: { s: { $each: [1, 1] } } },
    { n: 1, l: [3], s: [1] },
  ],
  [[{ $replaceWith: { total: { $sum: '$l' } } }], { total: 6 }],
])('applies %j and leaves the original alone', (update, expected, arrayFilters = []) => {
  const original = stored();
  expect(show(compile(update, arrayFilters).apply(original).doc)).toBe(show(doc({ _id: 1, ...expected })));
  expect(original).toEqual(stored());
});

test.each([
  [{ $set: { a: 1, 'a.b': 1 } }, 40],
  [{ $set: { _id: 2 } }, 66],
  [{ $inc: { l: 1 } }, 14],
  [{ $set: { 'n.a': 1 } }, 28],
  [{ $set: { 'l.99999999': 1 } }, 34],
  [{ $pull: { l: { $not: { $gt: 1 } } } }, 2],
  [{ $nothing: {} }, 9],
])('refuses %j with code %i', (update, code) => {
  expect(() => compile(update).apply(stored())).toThrow(expect.objectContaining({ code }));
});

test('reports increments, and sets arrays and decimals whole with their annotation', () => {
  const edits = ($inc) => compile({ $inc }).apply(stored()).edits;
  expect(edits({ n: 2 })).toEqual([{ kind: 'increment', path: ['n'], by: 2, from: 1 }]);
  expect(edits({ 'l.$[]': 1 })).toEqual([
    { kind: 'set', path: ['l'], value: [2, 3, 4] },
    { kind: 'remove', path: ['l@bson'] },
  ]);
  expect(edits({ id: Decimal128.parse('1.50') })).toEqual([
    { kind: 'set', path: ['~id'], value: 1.5 },
    { kind: 'set', path: ['~id@bson'], value: 'decimal:1.50' },
  ]);
});

test('an upsert starts from the equalities of its filter', () => {
  const filter = doc({ 'a.b': 1, c: { $gt: 1 }, $and: [{ d: { $eq: 2 } }] });
  expect(show(compile({ $setOnInsert: { e: 3 } }).upsert(filter, () => 9))).toBe(
    '{ _id: 9, a: { b: 1 }, d: 2, e: 3 }',
  );
});

test.each([
  [{ $mul: { n: 2 } }, true],
  [{ $inc: { n: 0 } }, true],
  [{ $set: { n: Number.NaN } }, false],
])('%j counts as a change of NaN: %s', (update, isModified) => {
  expect(compile(update).apply(doc({ _id: 1, n: Number.NaN })).isModified).toBe(isModified);
});
