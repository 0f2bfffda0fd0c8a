import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { spelledObject } from '../../../../test/kit/json-spellings.ts';
import { runs } from '../../../../test/kit/properties.ts';
import { finish } from '../../../base/index.ts';
import { hashOfValue, valueHashSteps, withSystemProperties } from '../../../resource/index.ts';
import { compileSelection } from '../projection/index.ts';
import {
  Binary,
  BsonSymbol,
  bsonSize,
  bsonSizeSteps,
  Code,
  checkStorable,
  compareValues,
  DateTime,
  DbPointer,
  Decimal128,
  decodeDocument,
  decodeSteps,
  doc,
  double,
  encodeDocument,
  encodeSteps,
  extendedTextSteps,
  fromItem,
  fromItemSteps,
  fromItemText,
  identicalSteps,
  isIdentical,
  itemIdOf,
  keyOf,
  MAX_KEY,
  MIN_KEY,
  MongoError,
  ObjectId,
  parseExtendedJson,
  Regex,
  receiveDocument,
  receiveSteps,
  ScopedCode,
  Timestamp,
  toExtendedJson,
  toFileText,
  toItem,
  toItemSteps,
  toItemText,
  transcodeItem,
  transcodeItemSteps,
  UNDEFINED,
} from './index.ts';

const RUNS = { seed: 45, numRuns: 250 };
const id = new ObjectId('0123456789abcdef01234567');
const decimal = Decimal128.parse;
const ASCENDING = [
  MIN_KEY,
  UNDEFINED,
  null,
  NaN,
  -Infinity,
  decimal('-1E+400'),
  -0,
  decimal('0.1'),
  0.1,
  1,
  double(2),
  3n,
  2 ** 53,
  2n ** 53n + 1n,
  Infinity,
  '',
  new BsonSymbol('a'),
  '\uffff',
  '😀',
  doc(),
  doc({ b: 1 }),
  doc({ a: 'x' }),
  [],
  [1],
  new Binary(Buffer.from([9]), 128),
  new Binary(Buffer.from([1, 1])),
  id,
  false,
  true,
  new DateTime(-1),
  new DateTime(2n ** 62n + 1n),
  new Timestamp(2 ** 32 - 1, 1),
  new Regex('a', 'i'),
  new DbPointer('a.b', id),
  new Code('f'),
  new ScopedCode('f', doc({ a: 1n })),
  MAX_KEY,
];
const name = fc.constantFrom(
  'a',
  'é',
  '',
  '7',
  '0',
  'id',
  'ttl',
  '_ts',
  '~',
  '~a',
  'a~',
  'a@bson',
  '@bson',
  '__proto__',
);
const int64 = fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n);
const { fields } = fc.letrec((tie) => ({
  fields: fc
    .array(fc.tuple(name, tie('value')), { maxLength: 5 })
    .map((entries) => new Map([['_id', 1], ...entries])),
  value: fc.oneof(
    { maxDepth: 3 },
    fc.constantFrom(...ASCENDING),
    fc.double().map(double),
    int64,
    int64.map((n) => decimal(`${n}E-9`)),
    fc.string({ unit: 'binary' }),
    fc.array(tie('value'), { maxLength: 3 }),
    tie('fields'),
  ),
}));
const hex = (document) => encodeDocument(document).toString('hex');

function decodesOrRefuses(decode) {
  try {
    encodeDocument(doc({ value: decode() }));
  } catch (error) {
    expect(error).toBeInstanceOf(MongoError);
  }
}

test('encodes the example of the BSON specification', () => {
  expect(hex(doc({ hello: 'world' }))).toBe('160000000268656c6c6f0006000000776f726c640000');
});

const SYSTEM = {
  rid: 'A'.repeat(24),
  self: `dbs/AAAAAA==/colls/AAAAAAAAAAA=/docs/${'A'.repeat(24)}/`,
  etag: '"00000000-0000-0000-0000-000000000000"',
  ts: 5,
};
const stored = (text) => withSystemProperties(Buffer.from(text), SYSTEM);
const scalar = fc.oneof(
  fc.constantFrom(...ASCENDING.filter((value) => !(value instanceof ScopedCode)), -(2 ** 31), 1e21, 1e9),
  fc.integer(),
  fc.integer().map(double),
  fc.double().map(double),
  fc.tuple(fc.integer(), fc.nat(12)).map(([digits, scale]) => double(Number(`${digits}e-${scale}`))),
  fc.maxSafeInteger().map(double),
  fc.maxSafeInteger().map(BigInt),
  fc.date({ noInvalidDate: true }).map((date) => new DateTime(+date)),
  fc.integer({ min: -4e12, max: 4e12 }).map((ms) => new DateTime(ms)),
  fc
    .uint8Array({ minLength: 12, maxLength: 12 })
    .map((bytes) => new ObjectId(Buffer.from(bytes).toString('hex'))),
  fc.tuple(fc.uint8Array(), fc.nat(255)).map(([bytes, subtype]) => new Binary(Buffer.from(bytes), subtype)),
  fc.string({
    unit: fc.constantFrom('x', 'x'.repeat(37), 'é', '😀', '"', '\\', '\n', '\0', '\x1f', '\x7f', '}'),
  }),
);
/** Documents with names of this kind, and with `_id` anywhere. */
function documentsWith(names) {
  const { entries } = fc.letrec((tie) => ({
    entries: fc.array(fc.tuple(names, tie('value')), { maxLength: 6 }),
    value: fc.oneof(
      { maxDepth: 4 },
      scalar,
      scalar,
      fc.array(tie('value'), { maxLength: 3 }),
      fc.array(scalar, { minLength: 11, maxLength: 12 }),
      tie('entries').map((all) => new Map(all)),
    ),
  }));
  const _id = scalar.filter(
    (value) => !Array.isArray(value) && !(value instanceof Regex) && value !== UNDEFINED,
  );
  return fc.tuple(entries, _id, fc.nat(6)).map(([all, id, at]) => new Map(all.toSpliced(at, 0, ['_id', id])));
}
const ordinaryName = fc.constantFrom(
  'a',
  'b',
  'c',
  'é',
  '',
  '7',
  '2024-01',
  'id',
  'ttl',
  '_ts',
  '__v',
  'a@b.com',
);
const anyName = fc.oneof(ordinaryName, name, fc.constantFrom('"', '\\', '\n', 'x'.repeat(600)));
const projection = fc
  .tuple(
    fc.subarray(['a', 'b.a', 'b.c.a', 'c.b', 'é', '7', 'id', 'ttl.a']),
    fc.boolean(),
    fc.constantFrom([], [['_id', 0]], [['_id', 1]]),
  )
  .map(([paths, flag, id]) => compileSelection(new Map([...paths.map((path) => [path, flag]), ...id]), {}));

/** Returns whether the transcoder took the item. */
function expectSameBson(item, { selection, project } = { project: (document) => document }) {
  const bytes = transcodeItem(item, selection);
  if (bytes !== undefined) expect(bytes.toString('hex')).toBe(hex(project(fromItemText(item.toString()))));
  return bytes !== undefined;
}

/** Returns whether the transcoder took the document. */
function expectSameItem(bytes) {
  const [budget, spent] = [{ containers: 1e6 }, { containers: 1e6 }];
  const received = receiveDocument(bytes, 0, budget);
  const decoded = received && decodeDocument(bytes, 0, spent);
  expect(budget).toEqual(spent);
  if (received === undefined) return false;
  const whole = new Map([['_id', null], ...decoded]);
  expect(received.item.toString('latin1')).toBe(Buffer.from(toItemText(whole)).toString('latin1'));
  for (const name of ['c', 'absent', 'a']) expect(received.get(name)).toEqual(decoded.get(name));
  expect([hex(received), received.size]).toEqual([hex(whole), whole.size]);
  return true;
}

test('an ordinary item is transcoded, to the bytes of its document', async () => {
  const property = fc.property(documentsWith(ordinaryName), (document) =>
    expectSameBson(stored(toItemText(checkStorable(document)))),
  );
  await fc.assert(property, { numRuns: runs(3000) });
});

test('an item with any names is transcoded under any projection, or left to the decoder', async () => {
  const names = fc.oneof(fc.constantFrom('a', 'b', 'c'), fc.constantFrom('a', 'b', 'c'), ordinaryName);
  const documents = fc.oneof(documentsWith(names), documentsWith(names), documentsWith(anyName));
  let taken = 0;
  const property = fc.property(documents, projection, (document, projected) => {
    const item = stored(toItemText(checkStorable(document)));
    expectSameBson(item);
    taken += Number(expectSameBson(item, projected));
  });
  await fc.assert(property, { numRuns: runs(4000) });
  expect(taken).toBeGreaterThan(runs(4000) / 2);
});

test('any spelling of JSON with any annotation is transcoded as it is read', async () => {
  const note = fc.constantFrom(
    'oid',
    'long',
    'date',
    'double',
    'binary:0',
    'binary:256',
    'binary:',
    'x',
    null,
  );
  const base64 = fc.string({ unit: fc.constantFrom('A', 'Q', 'AAAA', '/', '-', '_', '=', '==', ' ', 'é') });
  const value = fc.oneof(base64, fc.base64String(), fc.jsonValue(), fc.constant(id.hex), fc.integer());
  const annotated = fc
    .oneof(fc.tuple(value, note), fc.tuple(fc.array(value), fc.array(fc.oneof(note, fc.array(note)))))
    .map(([a, annotation]) => JSON.stringify({ a, 'a@bson': annotation }));
  const property = fc.property(fc.oneof(spelledObject, annotated), projection, (text, projected) => {
    for (const members of [`"b":${text}}`, text.includes(':') ? text.slice(1) : '"c":1}']) {
      expectSameBson(stored(`{"id":"1","_id":1,${members}`));
      expectSameBson(stored(`{"id":"1","_id":1,${members}`), projected);
    }
  });
  await fc.assert(property, { numRuns: runs(6000) });
});

test('an inserted document is transcoded, to the bytes of its item', async () => {
  const property = fc.property(documentsWith(anyName), (document) =>
    expectSameItem(encodeDocument(document)),
  );
  await fc.assert(property, { numRuns: runs(4000) });
});

test('damaged BSON is transcoded only if it is decoded, and to the same item', async () => {
  const byte = fc.oneof(fc.nat(255), fc.nat(19), fc.constantFrom(97, 98));
  const property = fc.property(
    documentsWith(ordinaryName),
    fc.array(fc.tuple(fc.nat(), byte), { minLength: 8 }),
    (document, damages) => {
      for (const [place, byte] of damages) {
        const bytes = encodeDocument(document);
        bytes[place % bytes.length] = byte;
        expectSameItem(bytes);
        expectSameItem(bytes.subarray(0, place % bytes.length));
      }
    },
  );
  await fc.assert(property, { numRuns: runs(2000) });
});

test.each(['=', '-', ' ', '_'])('base64 with %j anywhere in a long text is no binary data', (character) => {
  for (const at of [0, 32_767, 32_768, 65_535, 70_000]) {
    const a = 'A'.repeat(at) + character + 'A'.repeat(80_000 - at - 1);
    expect(expectSameBson(stored(JSON.stringify({ _id: 1, a, 'a@bson': 'binary:0' })))).toBe(true);
  }
});

test('large and deep documents are transcoded both ways, up to the depth that is stored', () => {
  const nested = (levels) => (levels === 0 ? 1 : [nested(levels - 1)]);
  const data = new Binary(Buffer.alloc(1 << 20, 'bytes'));
  const large = doc({
    _id: 1,
    data,
    text: '"é'.repeat(99_999),
    zeros: Array(99_999).fill(0),
    deep: nested(179),
  });
  expect(expectSameItem(encodeDocument(large))).toBe(true);
  expect(expectSameBson(stored(toItemText(large)))).toBe(true);
  expect(expectSameItem(encodeDocument(doc({ _id: 1, deep: nested(180) })))).toBe(false);
  expect(receiveDocument(encodeDocument(large), 0, { containers: 100 })).toBeUndefined();
});

test.each([
  '{"id":"0123456789abcdef01234567"}',
  '{"id":"a","n":1,"_id":2}',
  '{"_id":1,"b":1,"2":-0,"c":{"\\u0061":1e400}}',
  '{"_id":1,"n":[-0,1E2,1.0,12345678901234567890,-2147483649]}',
  '{"_id":1,"a@bson":"double","a":1}',
  '{"_id":1,"a":1,"b":2,"~a":3}',
  '{"_id":1,"a":1,"a@bson":"long","a@bson":"double"}',
  '{"_id":1,"a":1,"b":2,"a@bson":"long"}',
  '{"_id":1,"a":1,"a@bson": "long"}',
  '{"_id":1,"a":"x","a@bson":"date","b":"ZZZZZZZZZZZZZZZZZZZZZZZZ","b@bson":"oid","c":1,"c@bson":7}',
  ...['2021-02-30T00', '0001-01-01T00', '2021-13-01T00', '2021-01-01T24', '2021-01-01 00'].map(
    (hour) => `{"_id":1,"a":"${hour}:00:00.000Z","a@bson":"date"}`,
  ),
  '{"_id":1,"ttl":5,"ttl@bson":"long","o":{"ttl":5}}',
  '{ "_id": 1, "a": [ ] }',
  '{"_id":1,"a":[1 ,2],"b":{} }',
  `{"_id":1,"a":[${Array(16_000).fill(0)}]}`,
  `{"_id":1,"a":[${Array(60_000).fill(0)}]}`,
])('an item that the NoSQL API wrote is transcoded as it is read (%#)', (text) => {
  expectSameBson(Buffer.from(text));
  expectSameBson(stored(text));
});

test('types and field order survive BSON and the item mapping', async () => {
  await fc.assert(
    fc.property(fields, (document) => {
      const bytes = encodeDocument(document);
      expect(bsonSize(document)).toBe(bytes.length);
      expect(hex(fromItemText(toItemText(decodeDocument(bytes))))).toBe(bytes.toString('hex'));
    }),
    RUNS,
  );
});

test('a document larger than the scratch buffer survives', () => {
  const document = doc({ a: Array(3000).fill('é'.repeat(100)), b: ASCENDING });
  expect(decodeDocument(encodeDocument(document))).toEqual(document);
});

test('every type survives Extended JSON', () => {
  expect(parseExtendedJson(JSON.stringify(toExtendedJson(ASCENDING, false)))).toEqual(ASCENDING);
});

test('values have the order of MongoDB, and only equal ones share a key', () => {
  for (const [i, a] of ASCENDING.entries())
    expect(ASCENDING.map((b) => Math.sign(compareValues(a, b)))).toEqual(
      ASCENDING.map((_, j) => Math.sign(i - j)),
    );
  expect(new Set(ASCENDING.map((value) => keyOf(value))).size).toBe(ASCENDING.length);
});

test('item ids are stable', () => {
  expect([1, 1n, double(1), decimal('1.00'), 'a', '~1', id, id.hex].map(itemIdOf)).toEqual([
    '~1',
    '~1',
    '~1',
    '~1',
    'a',
    '~s2:~1',
    id.hex,
    `~s24:${id.hex}`,
  ]);
});

test('an annotation that no longer fits is ignored', () => {
  const item = toItem(doc({ _id: 1, a: decimal('1.5'), b: id, c: new DateTime(0) }));
  expect(fromItem({ ...item, a: 2, b: 'x', c: '1' })).toEqual(doc({ _id: 1, a: 2, b: 'x', c: '1' }));
});

test.each([
  ['BSON', encodeDocument, decodeDocument],
  [
    'Extended JSON',
    (document) => Buffer.from(JSON.stringify(toExtendedJson(document, false))),
    (bytes) => parseExtendedJson(bytes.toString()),
  ],
])('damaged %s is decoded or refused', async (_, encode, decode) => {
  await fc.assert(
    fc.property(fields, fc.array(fc.tuple(fc.nat(), fc.nat(255)), { minLength: 4 }), (document, damages) => {
      for (const [place, byte] of damages) {
        const bytes = encode(document);
        bytes[place % bytes.length] = byte;
        decodesOrRefuses(() => decode(bytes));
        decodesOrRefuses(() => decode(bytes.subarray(0, place % bytes.length)));
      }
    }),
    RUNS,
  );
});

test('any annotation on any JSON is read', async () => {
  const annotation = fc
    .tuple(
      fc.constantFrom('oid', 'long', 'date', 'double', 'decimal', 'binary', 'bson'),
      fc.constantFrom('', ':', ':1', ':x', ':1e999', ':BQAAAAA='),
    )
    .map((parts) => parts.join(''));
  await fc.assert(
    fc.property(
      fc.jsonValue(),
      fc.oneof(annotation, fc.array(annotation), fc.jsonValue()),
      (a, note) => fromItem({ id: 'x', a, 'a@bson': note }).size === 2,
    ),
    RUNS,
  );
});

test('deep nesting is refused', () => {
  let bytes = encodeDocument(doc());
  for (let level = 0; level < 300; level++) {
    bytes = Buffer.concat([Buffer.from([0, 0, 0, 0, 3, 0]), bytes, Buffer.from([0])]);
    bytes.writeInt32LE(bytes.length);
  }
  expect(() => decodeDocument(bytes)).toThrow(/nested deeper/);
  expect(() => parseExtendedJson('['.repeat(300) + ']'.repeat(300))).toThrow(/nested deeper/);
});

test('the key of binary data stays as item ids and retry records have stored it', () => {
  expect(keyOf(new Binary(Buffer.from('01ff', 'hex'), 4))).toBe('r7[2,4,s4:01ff]');
});

/** Runs the steps, and uses the shared buffers of the codecs between them. */
function interrupted(steps) {
  for (let count = 0; ; count++) {
    const { done, value } = steps.next();
    if (done) {
      if (value !== undefined) expect(count).toBeGreaterThan(1);
      return value;
    }
    transcodeItem(
      receiveDocument(encodeDocument(doc({ _id: 1, a: { b: [2n] } })), 0, { containers: 9 }).item,
    );
  }
}

test('large values are compared in steps', () => {
  const list = (last) => [...Array.from({ length: 20_000 }, (_, n) => doc({ n })), last];
  const values = [
    doc({ a: list(1), b: 1 }),
    doc({ a: list(1n), b: 1 }),
    doc({ a: list(1), c: 1 }),
    doc({ a: list(1), b: 2 }),
    doc({ b: 1, a: list(1) }),
    doc({ a: list(1).slice(1), b: 1 }),
    [list(1), 1],
  ];
  for (const a of values) {
    for (const b of values) expect(finish(identicalSteps(a, b))).toBe(isIdentical(a, b));
    expect(interrupted(identicalSteps(a, decodeDocument(encodeDocument(doc({ a }))).get('a')))).toBe(true);
  }
});

test('a codec gives the same result in steps', async () => {
  const dates = Array.from({ length: 4_000 }, (_, n) => (n % 3 ? new DateTime(n) : n));
  const plain = doc({ a: 1n, b: [id, { c: 'é"' }] });
  const { selection } = compileSelection(doc({ 'many.a': 1, nested: 1 }), {});
  for (const member of [plain, ...(await fc.sample(fields, { seed: 1, numRuns: 6 }))]) {
    const many = Array(4_000).fill(member);
    const document = doc({
      _id: id,
      many,
      dates,
      nested: doc({ lists: [dates, 1n, many], member }),
      end: 1n,
    });
    const [bytes, text] = [encodeDocument(document), toItemText(document)];
    const same = (actual, expected) => expect(actual === expected || actual.equals(expected)).toBe(true);
    const budgets = [{ containers: 1e6 }, { containers: 1e6 }];
    same(interrupted(receiveSteps(bytes, 0, budgets[0]))?.item, receiveDocument(bytes, 0, budgets[1])?.item);
    expect(budgets[0]).toEqual(budgets[1]);
    for (const some of [undefined, selection])
      same(interrupted(transcodeItemSteps(stored(text), some)), transcodeItem(stored(text), some));
    same(interrupted(encodeSteps(document)), bytes);
    same(encodeDocument(interrupted(decodeSteps(bytes, budgets[0], 'document'))), bytes);
    same(interrupted(toItemSteps(document)), Buffer.from(text));
    same(encodeDocument(interrupted(fromItemSteps(stored(text)))), bytes);
    expect(interrupted(bsonSizeSteps(document))).toBe(bytes.length);
    same(interrupted(extendedTextSteps([document], toFileText))[0], toFileText(document));
    expect(interrupted(valueHashSteps(JSON.parse(text)))).toBe(hashOfValue(JSON.parse(text)));
  }
}, 120_000);

test('a long string with escapes is received in steps, wherever it stands', () => {
  const long = `é${'\u0001a"\\plain text\n'.repeat(40_000)}`;
  const received = (bytes) => receiveSteps(bytes, 0, { containers: 10 });
  for (const value of [long, [1n, long, long, 2n], doc({ b: [doc({ 'c"': long })], d: 1n })]) {
    const document = doc({ _id: id, a: value, end: 1n });
    const bytes = encodeDocument(document);
    expect([...received(bytes)].length).toBeGreaterThanOrEqual(long.length >> 16);
    expect(interrupted(received(bytes)).item.equals(Buffer.from(toItemText(document)))).toBe(true);
    // The step that ends a string still finds the invalid UTF-8 that the first step saw.
    bytes[bytes.indexOf('é') + 1] = 0x61;
    expect(interrupted(received(bytes))).toBeUndefined();
  }
});
