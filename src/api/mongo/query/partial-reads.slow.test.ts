/** Each way of reading a part of an item gives the bytes that decoding all of it gives. */
import * as fc from 'fast-check';
import { afterEach, expect, test, vi } from 'vitest';
import { spelledObject } from '../../../../test/kit/json-spellings.ts';
import { runs } from '../../../../test/kit/properties.ts';
import { FieldExtractor, WorkBudget } from '../../../base/index.ts';
import { withSystemProperties } from '../../../resource/index.ts';
import {
  DateTime,
  Decimal128,
  doc,
  double,
  encodeDocument,
  fromItemText,
  MIN_KEY,
  MongoError,
  ObjectId,
  Timestamp,
  toItemText,
  transcodeItem,
  transcodeItemSteps,
} from '../bson/index.ts';
import { Evaluator } from '../expression/index.ts';
import { fieldsNeeded, runPipeline } from '../pipeline/index.ts';
import { compileSelection } from '../projection/index.ts';
import { RowDecoder } from './row-matcher.ts';

afterEach(() => vi.restoreAllMocks());

const id = new ObjectId('0123456789abcdef01234567');
const stored = (text) =>
  withSystemProperties(Buffer.from(text), {
    rid: 'A'.repeat(24),
    self: `dbs/AAAAAA==/colls/AAAAAAAAAAA=/docs/${'A'.repeat(24)}/`,
    etag: '"00000000-0000-0000-0000-000000000000"',
    ts: 5,
  });
const hex = (value) => encodeDocument(doc({ value })).toString('hex');

const number = fc.oneof(
  fc.float({ min: -1, max: 1, noNaN: true }).map(double),
  fc.noBias(fc.integer()).map((n) => double(Math.fround(n / 3e9))),
  fc.noBias(fc.integer()).map((n) => double(n / 7)),
);
const scalar = fc.oneof(
  number,
  fc.nat(3),
  fc.constantFrom(null, true, 'x', '"]}', 'y'.repeat(300), id, new DateTime(1), 2n, double(2), -0, NaN),
  fc.constantFrom(new Timestamp(1, 2), MIN_KEY, Decimal128.parse('1.5')),
);
const name = fc.constantFrom(...'aaabbbcc', '0', '', '$a', 'é', '~', 'a@bson');
const { value } = fc.letrec((tie) => ({
  value: fc.oneof(
    { maxDepth: 4 },
    scalar,
    fc.array(fc.oneof(number, number, number, scalar), { maxLength: 40, size: 'max' }),
    fc.array(number, { minLength: 10, maxLength: 120, size: 'max' }),
    fc.array(tie('value'), { maxLength: 4 }),
    fc.array(tie('fields'), { minLength: 1, maxLength: 4 }),
    tie('fields'),
  ),
  fields: fc.array(fc.tuple(name, tie('value')), { maxLength: 4 }).map((entries) => new Map(entries)),
}));
const ownItem = fc.tuple(value, value, value).map(([a, b, c]) => toItemText(doc({ _id: id, a, b, c })));
/** The spaces make a value long. */
const foreignItem = fc
  .tuple(
    spelledObject,
    spelledObject,
    fc.constantFrom('', ' '.repeat(300)),
    fc.constantFrom('a', 'b', '\\u0061'),
  )
  .map(
    ([x, y, space, last]) => `{"id":"1","_id":1,"a":[${x},${space}1,[${y}]],"${last}":{"a":${space}${y}}}`,
  );
const item = fc.oneof(ownItem, ownItem, foreignItem).map(stored);

const slice = fc
  .oneof(
    fc.integer({ min: -5, max: 5 }),
    fc.tuple(fc.integer({ min: -50, max: 12 }), fc.integer({ min: 1, max: 12 })),
  )
  .map(($slice) => doc({ $slice }));
const projection = fc.boolean().chain((flag) =>
  fc
    .array(fc.option(fc.oneof(slice, slice, fc.constant(flag))), { minLength: 4, maxLength: 4 })
    .map((rules) =>
      ['a', 'b.a', 'b.b', 'c.a.b'].map((path, at) => [path, rules[at]]).filter(([, rule]) => rule !== null),
    )
    .map((rules) => compileSelection(new Map(rules), {})),
);

test('the transcoder slices and selects as the projection does', async () => {
  let taken = 0;
  const property = fc.property(item, projection, (text, { selection, project }) => {
    const whole = fromItemText(text.toString());
    expect(transcodeItem(text)?.equals(encodeDocument(whole))).not.toBe(false);
    const bytes = transcodeItem(text, selection);
    if (bytes === undefined) return;
    taken++;
    expect(bytes.toString('hex')).toBe(encodeDocument(project(whole)).toString('hex'));
  });
  await fc.assert(property, { numRuns: runs(4000) });
  expect(taken).toBeGreaterThan(runs(4000) / 6);
});

test.each([[-10], [3], [0], [[5, 29_000]], [[-29_000, 28_000]], [[40_000, 1]]])(
  'a $slice of %j of a large array is found and written in steps',
  ($slice) => {
    const list = Array.from({ length: 30_000 }, (_, n) =>
      n % 3 ? doc({ n, at: new DateTime(n) }) : BigInt(n),
    );
    const document = doc({ _id: 1, a: list, b: [doc({ a: list }), doc({ a: [1n, 2] })], c: 1n });
    const text = stored(toItemText(document));
    const { selection, project } = compileSelection(doc({ a: { $slice }, 'b.a': { $slice } }), {});
    const steps = transcodeItemSteps(text, selection);
    let [step, count] = [steps.next(), 0];
    for (; !step.done; step = steps.next()) count++;
    expect(step.value.equals(encodeDocument(project(document)))).toBe(true);
    expect(count).toBeGreaterThan((text.length + step.value.length) / 100_000);
  },
);

test('the extractor finds the members behind long arrays of numbers', async () => {
  const extractor = new FieldExtractor([['b'], ['c']]);
  const property = fc.property(fc.array(ownItem, { minLength: 1, maxLength: 3 }), (all) => {
    const texts = all.map((text) => Buffer.from(text));
    extractor.expect(texts);
    const expected = all.map((text) => JSON.parse(text)).map(({ b, c }) => ({ b, c }));
    expect(texts.map((text) => extractor.read(text))).toEqual(expected);
  });
  await fc.assert(property, { numRuns: runs(1000) });
});

async function aggregate(stages, document) {
  const evaluator = new Evaluator(new WorkBudget({ begin: () => async () => {} }));
  const context = { nowMs: 0, random: () => 0, pause: async () => {}, evaluator };
  try {
    return hex((await Array.fromAsync(runPipeline(stages, [[document]], context))).flat());
  } catch (error) {
    if (!(error instanceof MongoError)) throw error;
    return error.code;
  }
}

const path = fc
  .tuple(
    fc.constantFrom('a', 'a', 'b'),
    fc.array(fc.constantFrom(...'aaabbc0é~'), { minLength: 1, maxLength: 2 }),
  )
  .map((parts) => parts.flat().join('.'));
const condition = fc.constantFrom(
  null,
  1,
  { $exists: true },
  { $gt: 0 },
  { $size: 1 },
  { $type: 'object' },
  { $elemMatch: { a: { $exists: true } } },
);
const passing = fc.oneof(
  fc.oneof(path, fc.constantFrom('a', 'b')).map((one) => ({ $unwind: `$${one}` })),
  fc.constant({ $unwind: { path: '$a', includeArrayIndex: 'c', preserveNullAndEmptyArrays: true } }),
  fc.tuple(path, condition).map(([one, test]) => ({ $match: { [one]: test } })),
  fc.tuple(path, path).map(([one, other]) => ({ $set: { [one]: `$${other}` } })),
  path.map((one) => ({ $unset: one })),
  path.map((one) => ({ $sort: { [one]: 1 } })),
);
const closing = fc.oneof(
  fc
    .tuple(path, path)
    .map(([one, other]) => ({ $group: { _id: `$${one}`, all: { $push: `$${other}` }, n: { $sum: 1 } } })),
  path.map((one) => ({ $project: { _id: 0, [one]: 1 } })),
  fc.constant({ $count: 'n' }),
  fc.constant({ $project: { c: 1, b: 1, a: 1, sum: { $add: [1, 1] } } }),
);

test('a pipeline gives the same results from only the paths that it needs', async () => {
  const property = fc.asyncProperty(
    item,
    fc.array(passing, { maxLength: 2 }),
    closing,
    async (text, first, last) => {
      const stages = [...first, last].map((stage) => doc(stage));
      const partial = new RowDecoder(fieldsNeeded(stages)).decode(text);
      expect(await aggregate(stages, partial)).toBe(await aggregate(stages, fromItemText(text.toString())));
    },
  );
  await fc.assert(property, { numRuns: runs(12_000) });
});

test('$unwind decodes only the members of each element that later stages read', () => {
  const list = Array.from({ length: 9 }, (_, n) => doc({ _id: id, label: n, box: [0.5, 0.25] }));
  const paths = fieldsNeeded([doc({ $unwind: '$list' }), doc({ $sortByCount: '$list.label' })]);
  const decoded = new RowDecoder(paths).decode(stored(toItemText(doc({ _id: 1, list: [...list, 5n] }))));
  expect(decoded).toEqual(doc({ list: [...list.map((_, label) => doc({ label })), 5n] }));
});

test('the search for _id stops at it only in an item that cannot repeat the name', () => {
  const search = vi.spyOn(FieldExtractor.prototype, 'read');
  const idOf = (text) => new RowDecoder(new Set(['_id'])).decode(stored(text)).get('_id');
  const [long, huge] = ['x'.repeat((2 << 20) - 100), 'x'.repeat(2 << 20)];
  for (const _id of [id, 1n, 'a', doc({ a: 1n })]) expect(idOf(toItemText(doc({ _id, huge })))).toEqual(_id);
  expect(search).not.toHaveBeenCalled();
  expect(idOf(`{"id":"~1","_id":1,"a":"${long}","_id":2}`)).toBe(2);
  expect(idOf(`{"id":"${id.hex}","_id":"${id.hex}","a":"${huge}","_id@bson":"oid"}`)).toEqual(id);
});
