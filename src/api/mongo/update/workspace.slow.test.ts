import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { operatorUpdate, START_DOCUMENT } from '../../../../test/kit/mongo-updates.ts';
import { runs } from '../../../../test/kit/properties.ts';
import { interleavings, ReplayWorld } from '../../../../test/kit/replay-world.ts';
import { finish } from '../../../base/index.ts';
import { fromItemText, MongoError, parseCollation, parseExtendedJson, toItemText } from '../bson/index.ts';
import { compileFilter } from '../match/index.ts';
import { compileUpdate, openMongoWorkspace } from './index.ts';

const parse = (json) => parseExtendedJson(JSON.stringify(json));
const START = toItemText(parse(START_DOCUMENT));

/** Undefined if the server refuses the update. */
function execute(text, request, nowMs = 0) {
  const { update, arrayFilters, collation, filter } = Object.fromEntries(parse(request));
  try {
    const context = { nowMs, random: () => 0, collation: parseCollation(collation) };
    const matcher = filter && compileFilter(filter, context);
    const result = compileUpdate(update, context, { arrayFilters, filter, matcher }).apply(
      fromItemText(text),
    );
    return { ...result, text: toItemText(result.doc) };
  } catch (error) {
    if (error instanceof MongoError) return undefined;
    throw error;
  }
}

/** Whether the region logged the update. */
function update(region, request, nowMs?) {
  const result = execute(region.text, request, nowMs);
  if (result?.isModified)
    region.write(result.text, {
      edits: result.edits,
      update: { program: result.program() },
    });
  return result?.isModified === true;
}

function worldOf(count) {
  const world = new ReplayWorld(count, { mongo: openMongoWorkspace });
  world.regions[0].write(START, {});
  world.heal();
  return world;
}

const documentIn = (region) => toItemText(fromItemText(region.text));

test('replay in one workspace gives the bytes that the updates gave one by one', async () => {
  const property = fc.property(fc.array(operatorUpdate, { maxLength: 12 }), (requests) => {
    const workspace = finish(openMongoWorkspace(Buffer.from(START)));
    let text = START;
    for (const request of requests) {
      const result = execute(text, request);
      // An update that fails here may fit the first version.
      const program = (result ?? execute(START, request))?.program();
      if (program !== undefined)
        expect(finish(workspace.run(program.instructions))).toBe(result !== undefined);
      text = result?.text ?? text;
    }
    expect(finish(workspace.finish()).text.toString()).toBe(text);
  });
  await fc.assert(property, { numRuns: runs(8000) });
});

const hasIndex = ({ update }) => /[a-z]\.\d|position":1/.test(JSON.stringify(update));

test('in every order of delivery, concurrent updates end as the serial run', async () => {
  const updates = operatorUpdate.filter((one) => !hasIndex(one));
  const writes = fc.array(fc.tuple(fc.nat(2), updates), { minLength: 2, maxLength: 5 });
  const property = fc.property(writes, (writes) => {
    const { regions } = worldOf(3);
    const logged = writes.filter(([at, request]) => update(regions[at], request));
    const expected = logged.reduce((text, [, request]) => execute(text, request)?.text ?? text, START);
    const senders = regions.map((region, own) => logged.filter(([at]) => at === own).map(() => region));
    for (const order of interleavings(senders)) {
      const [reader] = new ReplayWorld(1, { mongo: openMongoWorkspace }).regions;
      reader.pull(regions[0], 1);
      for (const sender of order) reader.pull(sender, 1);
      expect(documentIn(reader)).toBe(expected);
    }
  });
  await fc.assert(property, { numRuns: runs(3000) });
});

test('runs of increments keep their types and digits, and a run of maximums its highest', () => {
  const world = worldOf(2);
  const $inc = { n: 2 ** 30, long: 1, money: { $numberDecimal: '-0.10' }, ratio: 0.5 };
  for (const region of world.regions)
    for (let at = 1; at <= 200; at++)
      update(region, { update: { $inc, $max: { peak: at * (3 - region.origin) } } });
  world.heal({ collects: false });
  expect(world.regions[0].state.history.steps.length).toBeLessThanOrEqual(2 * 129);
  const expected = {
    ...START_DOCUMENT,
    n: { $numberLong: String(1 + 400 * 2 ** 30) },
    long: { $numberLong: '9007199254741393' },
    money: { $numberDecimal: '60.00' },
    ratio: { $numberDouble: '201.0' },
    peak: 400,
  };
  for (const region of world.regions) expect(documentIn(region)).toBe(toItemText(parse(expected)));
});

const BY_KEY = { filter: { 'rows.k': 2 }, update: { $inc: { 'rows.$.q': 10 } } };
const PULL_FIRST = { $pull: { rows: { k: 1 } } };
const PUSH_FRONT = { $push: { rows: { $each: [{ k: 0, q: 0 }], $position: 0 } } };
const PUSH_BACK = { $push: { rows: { k: 3, q: 2 } } };

test.each([
  ['an earlier element is removed', [PULL_FIRST], BY_KEY],
  ['an element is inserted before it', [PUSH_FRONT], BY_KEY],
  ['the array is sorted', [{ $push: { rows: { $each: [], $sort: { k: -1 } } } }], BY_KEY],
  [
    'it is changed and moved',
    [{ $inc: { 'rows.1.q': 5 } }, PULL_FIRST],
    { ...BY_KEY, filter: { rows: { $elemMatch: { k: 2, q: { $gte: 1 } } } } },
  ],
  [
    'the update changes its key',
    [PUSH_FRONT],
    { filter: { 'rows.k': 2 }, update: { $set: { 'rows.$.k': 7, 'rows.$.z': 1, fresh: 1 } } },
  ],
  ['a range selects it', [PUSH_FRONT], { ...BY_KEY, filter: { 'rows.q': { $gt: 1 } } }],
  [
    'it is a string',
    [{ $pop: { tags: -1 } }],
    { filter: { tags: 'B' }, update: { $set: { 'tags.$': 'c' } } },
  ],
  ['it is changed in an assignment', [{ $set: { rows: [{ k: 2, q: 5 }, { k: 8 }] } }], BY_KEY],
  ['it is removed', [{ $pull: { rows: { k: 2 } } }], BY_KEY],
  ['another takes its index', [{ $pull: { rows: { k: 2 } } }, PUSH_BACK], BY_KEY],
  ['the array is replaced', [{ $set: { rows: [{ k: 7 }, { k: 8 }] } }], BY_KEY],
  ['a capped array drops it', [{ $push: { rows: { $each: [{ k: 7 }, { k: 8 }], $slice: -2 } } }], BY_KEY],
])('a positional $ reaches no other element if %s', (_, earlier, request) => {
  for (const version of [2, 3]) {
    const world = worldOf(2, version);
    const [a, b] = world.regions;
    for (const one of earlier) update(a, { update: one });
    const serial = execute(a.text, request)?.text ?? a.text;
    expect(update(b, request)).toBe(true);
    world.heal();
    for (const region of world.regions) expect(documentIn(region)).toBe(toItemText(fromItemText(serial)));
  }
});

test.each([2, 3])(
  'at version %i, a region that has folded the removal of an element still drops a $ that missed it',
  (version) => {
    const world = worldOf(2, version);
    const [a, b] = world.regions;
    update(a, { update: { $pull: { rows: { k: 2 } } } });
    update(a, { update: PUSH_BACK });
    update(b, BY_KEY);
    b.pull(a);
    b.collect();
    update(a, { update: { $set: { z: 1 } } });
    const expected = documentIn(a);
    world.heal();
    for (const region of world.regions) expect(documentIn(region)).toBe(expected);
    expect(b.discards).toEqual(['operatorFailed 2:1']);
  },
);

test('replay of a positional $ beside other clauses gives the bytes that the update gave', async () => {
  const property = fc.property(operatorUpdate, ({ update, ...rest }) => {
    const positional = { ...update, $set: { ...update.$set, 'rows.$.z': 1, 'rows.$.k': 9 } };
    const result = execute(START, { ...rest, update: positional, filter: { 'rows.k': 2 } });
    fc.pre(result !== undefined);
    const workspace = finish(openMongoWorkspace(Buffer.from(START)));
    expect(finish(workspace.run(result.program().instructions))).toBe(true);
    expect(finish(workspace.finish()).text.toString()).toBe(result.text);
  });
  await fc.assert(property, { numRuns: runs(2000) });
});

test('the region that takes an update settles its positional $ and its $currentDate', () => {
  const world = worldOf(2);
  const [a, b] = world.regions;
  update(a, { update: { $set: { 'rows.1.k': 3 } } });
  update(
    b,
    { filter: { 'rows.k': 2 }, update: { $inc: { 'rows.$.q': 10 }, $currentDate: { at: true } } },
    5000,
  );
  world.heal();
  expect(a.item).toMatchObject({
    rows: [
      { k: 1, q: 1 },
      { k: 3, q: 12 },
    ],
    at: '1970-01-01T00:00:05.000Z',
  });
});

const front = (value) => ({ $push: { l: { $each: [value], $position: 0 } } });

test.each([
  ['equal values', [0, 0, 0], [{ $pop: { l: -1 } }], [{ $inc: { 'l.1': 1 } }], [1, 0]],
  [
    'a capped array',
    [0, 0],
    [{ $push: { l: { $each: [0], $slice: -2 } } }],
    [{ $set: { 'l.1': 1 } }],
    [1, 0],
  ],
  ['a sort', [3, 1, 2], [{ $push: { l: { $each: [], $sort: 1 } } }], [{ $mul: { 'l.0': 10 } }], [1, 2, 30]],
  [
    '$position',
    [1, 2, 3],
    [{ $pull: { l: 1 } }],
    [{ $push: { l: { $each: [9], $position: 2 } } }],
    [2, 9, 3],
  ],
  ['an index past the end', [1], [{ $push: { l: 2 } }], [{ $set: { 'l.1': 3 } }], [1, 2, 3]],
  ['one index past the end twice', [1], [{ $inc: { 'l.1': 2 } }], [{ $inc: { 'l.1': 3 } }], [1, 5]],
  [
    'two fields of one element',
    [{ a: 1 }],
    [front({})],
    [{ $set: { 'l.0.a': 2, 'l.0.b': 3 } }],
    [{}, { a: 2, b: 3 }],
  ],
  [
    'a $pop that replay gives another element',
    [1, 2, 3],
    [front(0)],
    [{ $pop: { l: -1 } }, { $inc: { 'l.0': 5 } }],
    [1, 7, 3],
  ],
  ['an index beside $rename', [1], [front(0)], [{ $inc: { 'l.0': 1 }, $rename: { n: 'm' } }], [0, 2]],
  ['an index before $[]', [[1, 2]], [front([0])], [{ $inc: { 'l.0.$[]': 1 } }], [[0], [2, 3]]],
  ['an index after $[]', [[1, 2]], [{ $pop: { 'l.0': -1 } }], [{ $inc: { 'l.$[].1': 5 } }], [[7]]],
  ['an element that is gone', [{ a: 1 }], [{ $pop: { l: 1 } }], [{ $set: { 'l.0.q': 9 } }], []],
])('an index names the element that its writer saw: %s', (_, l, earlier, later, expected) => {
  const world = worldOf(2);
  const [a, b] = world.regions;
  update(a, { update: { $set: { l } } });
  world.heal();
  for (const one of earlier) update(a, { update: one });
  for (const one of later) update(b, { update: one });
  world.heal();
  expect([a.item.l, b.item.l]).toEqual([expected, expected]);
});

test('in a transaction, an operator beside $[] or $rename fails alone', () => {
  const world = worldOf(2);
  const [a, b] = world.regions;
  update(a, { update: { $set: { rows: 0, o: 0 } } });
  const { text, program } = execute(b.text, {
    update: { $inc: { n: 1, 'rows.$[].q': 1 }, $rename: { tags: 'o.y' } },
  });
  b.write(text, { update: { program: program() }, guard: 'transaction' });
  world.heal();
  expect(a.item).toMatchObject({ n: 2, rows: 0, tags: START_DOCUMENT.tags });
  expect(a.discards).toEqual(['operatorFailed 2:1']);
});

test('updates give the same bytes in any order, and across collection', async () => {
  const request = fc.oneof(operatorUpdate, operatorUpdate.filter(hasIndex), fc.constant(BY_KEY));
  const action = fc.tuple(fc.nat(2), request, fc.subarray([0, 1, 2]));
  const property = fc.property(fc.array(action, { minLength: 4, maxLength: 20 }), (actions) => {
    const world = worldOf(3);
    for (const [at, one, sources] of actions) {
      const region = world.regions[at];
      update(region, one);
      for (const source of sources) region.pull(world.regions[source]);
      expect(region.text).toBe(region.uncollectedText());
      region.collect();
    }
    world.heal();
    for (const region of world.regions) expect(region.text).toBe(world.regions[0].uncollectedText());
  });
  await fc.assert(property, { numRuns: runs(1200) });
});
