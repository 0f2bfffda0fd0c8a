import fc from 'fast-check';
import { expect, test } from 'vitest';
import {
  Binary,
  BsonSymbol,
  bsonSize,
  Code,
  compareValues,
  DateTime,
  DbPointer,
  Decimal128,
  decodeDocument,
  doc,
  double,
  EncodedDocument,
  encodeDocument,
  fromItem,
  fromItemText,
  itemIdOf,
  keyOf,
  MAX_KEY,
  MIN_KEY,
  MongoError,
  ObjectId,
  parseExtendedJson,
  Regex,
  ScopedCode,
  Timestamp,
  toExtendedJson,
  toItem,
  toItemText,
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

const transcoded = (text) => new EncodedDocument(Buffer.from(text)).bytes.toString('hex');

test('an item is transcoded to the bytes of its document', () => {
  const common = fc.oneof(
    fc.integer().map(double),
    fc.tuple(fc.nat(), fc.nat(12)).map(([digits, scale]) => double(Number(`${digits}e-${scale}`))),
    fc.maxSafeInteger().map(BigInt),
    fc.date({ noInvalidDate: true }).map((date) => new DateTime(+date)),
    fc.integer({ min: -4e12, max: 4e12 }).map((ms) => new DateTime(ms)),
    fc.string({ maxLength: 200, size: 'max' }),
    fc.array(fc.integer(), { minLength: 11 }),
  );
  const property = fc.property(fields, common, fc.constantFrom(...ASCENDING), (document, value, _id) => {
    const item = toItem(new Map([...document, ['_id', _id], ['value', value], ['in', [doc({ value })]]]));
    const text = JSON.stringify({ ...item, _etag: '"1"', _ts: 5 });
    expect(transcoded(text)).toBe(hex(fromItemText(text)));
  });
  fc.assert(property, { ...RUNS, numRuns: 800 });
});

test.each([
  '{"id":"0123456789abcdef01234567"}',
  '{"id":"a","n":1,"_id":2}',
  '{"_id":1,"b":1,"2":-0,"c":{"\\u0061":1e400}}',
  '{"_id":1,"n":[-0,1E2,1.0,12345678901234567890,-2147483649]}',
  '{"_id":1,"a@bson":"double","a":1}',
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
  expect(transcoded(text)).toBe(hex(fromItemText(text)));
});

test('types and field order survive BSON and the item mapping', () => {
  fc.assert(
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
])('damaged %s is decoded or refused', (_, encode, decode) => {
  fc.assert(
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

test('any annotation on any JSON is read', () => {
  const annotation = fc
    .tuple(
      fc.constantFrom('oid', 'long', 'date', 'double', 'decimal', 'binary', 'bson'),
      fc.constantFrom('', ':', ':1', ':x', ':1e999', ':BQAAAAA='),
    )
    .map((parts) => parts.join(''));
  fc.assert(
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
