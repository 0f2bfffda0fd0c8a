import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { finish, numberOfText } from '../../../base/index.ts';
import { GremlinError } from '../errors.ts';
import { keyOf, Tree, ValueMap } from '../language/values.ts';
import { decodeBinary } from './binary-reader.ts';
import { TYPE, VERSION } from './binary-types.ts';
import { encodeBinary as binarySteps } from './binary-writer.ts';
import { driverOf } from './driver.ts';
import { Request } from './format.ts';
import { decodeGraphson } from './graphson-reader.ts';
import { encodeGraphson as graphsonSteps } from './graphson-writer.ts';

const encodeBinary = (response) => finish(binarySteps(response));
const encodeGraphson = (response, version) => finish(graphsonSteps(response, version));

/** Any error but a GremlinError fails the test. */
function outcomeOf(decode, bytes) {
  try {
    decode(Buffer.from(bytes), new Request());
    return 'decoded';
  } catch (error) {
    if (!(error instanceof GremlinError)) throw error;
    return 'refused';
  }
}

async function fuzz(decode, requests) {
  const outcomes = (await fc.sample(requests, { seed: 1, numRuns: 5_000 })).map((bytes) =>
    outcomeOf(decode, bytes),
  );
  expect(new Set(outcomes)).toEqual(new Set(['decoded', 'refused']));
}

/** A request with one argument, whose value is `bytes`. */
const binaryRequest = (bytes) => [VERSION, ...Buffer.alloc(27), 1, TYPE.Null, 1, ...bytes];
const jsonRequest = (text) => `{"requestId":"r","op":"eval","args":{"x":${text}}}`;

test('fuzz: GraphBinary', async () => {
  const header = fc.constantFrom(...Object.values(TYPE)).map((code) => [code, 0]);
  const piece = fc.oneof(
    header,
    fc.nat(2).map((length) => [0, 0, 0, length]),
    fc.nat(255),
    fc.constant([TYPE.Null, 1]),
  );
  await fuzz(
    decodeBinary,
    fc.tuple(header, fc.array(piece, { maxLength: 20 })).map((pieces) => binaryRequest(pieces.flat(2))),
  );
});

test('fuzz: GraphSON', async () => {
  const { value } = fc.letrec((tie) => ({
    value: fc.oneof(
      { maxDepth: 4 },
      fc.constantFrom(null, 1, 'and', 'within', 'id', 'V'),
      fc.array(tie('value'), { maxLength: 3 }),
      fc.dictionary(fc.constantFrom('id', 'predicate', 'value', 'step', 'conf'), tie('value'), {
        maxKeys: 3,
      }),
      fc.record({ '@type': fc.constantFrom(...Object.keys(TYPE)), '@value': tie('value') }),
    ),
  }));
  await fuzz(
    decodeGraphson,
    value.map((json) => jsonRequest(JSON.stringify(json))),
  );
});

test('deep nesting is refused', () => {
  expect(outcomeOf(decodeGraphson, jsonRequest('['.repeat(20_000) + ']'.repeat(20_000)))).toBe('refused');
  expect(outcomeOf(decodeBinary, binaryRequest(Array(20_000).fill([TYPE.List, 0, 0, 0, 0, 1]).flat()))).toBe(
    'refused',
  );
});

test.each([
  ['9007199254740993', 'g:Int64'],
  ['638676324052177500', 'g:Int64'],
  ['-9223372036854775808', 'g:Int64'],
  ['9223372036854775807', 'g:Int64'],
  ['18446744073709551615', 'gx:BigInteger'],
  ['-9223372036854775809', 'gx:BigInteger'],
])('%s is read and written exactly, as %s', (digits, type) => {
  const value = numberOfText(digits);
  const page = { rows: [{ value, bulk: 1 }], asTraversers: true, driver: driverOf() };
  const response = { id: null, code: 200, message: '', attributes: {}, page };
  const decoded = (decode, bytes) => {
    const request = new Request();
    decode(Buffer.from(bytes), request);
    return request.args.entries()[0][1];
  };
  const typed = `{"@type":"${type}","@value":${digits}}`;
  expect(decoded(decodeGraphson, jsonRequest(typed))).toBe(value);
  for (const version of [2, 3]) expect(encodeGraphson(response, version)).toContain(typed);

  const [head, length] = type === 'g:Int64' ? [[TYPE.Int64, 0], 8] : [[TYPE.BigInteger, 0, 0, 0, 0, 9], 9];
  const hex = BigInt.asUintN(8 * length, BigInt(digits))
    .toString(16)
    .padStart(2 * length, '0');
  const bytes = [...head, ...Buffer.from(hex, 'hex')];
  expect(decoded(decodeBinary, binaryRequest(bytes))).toBe(value);
  expect([...encodeBinary(response).subarray(-bytes.length)]).toEqual(bytes);
});

const pageOf = (value, more = {}) => ({
  id: null,
  code: 200,
  message: '',
  attributes: {},
  page: { rows: [{ value, bulk: 1 }], asTraversers: true, driver: driverOf(), ...more },
});

function argumentOf(decode, bytes) {
  const request = new Request();
  decode(Buffer.from(bytes), request);
  return request.args.entries()[0][1];
}

test.each([
  ['g:Int64', '5', '02000000000000000005'],
  ['g:Double', '2', '07004000000000000000'],
  ['g:Float', '0.4', '08003ecccccd'],
  ['gx:Int16', '-2', '2600fffe'],
  ['gx:Byte', '-4', '2400fc'],
  ['gx:BigInteger', '-129', '230000000002ff7f'],
  ['gx:BigDecimal', '1.50', '220000000002000000020096'],
  ['gx:BigDecimal', '12345678901234567890.12', '2200000000020000000942ed123b0bd8203a14'],
  ['gx:Instant', '"1969-12-31T23:59:59.000000001Z"', '8300ffffffffffffffff00000001'],
  ['gx:LocalDate', '"2024-02-29"', '8400000007e8021d'],
  ['gx:LocalDateTime', '"2024-02-29T00:00:01"', '8500000007e8021d000000003b9aca00'],
  ['gx:LocalTime', '"00:00:01"', '8600000000003b9aca00'],
  ['gx:Duration', '"PT-1.500S"', '8100fffffffffffffffe1dcd6500'],
])('%s %s keeps its type and value in GraphSON and GraphBinary', (type, text, hex) => {
  const json = `{"@type":"${type}","@value":${text}}`;
  const value = argumentOf(decodeGraphson, jsonRequest(json));
  expect(argumentOf(decodeBinary, binaryRequest(Buffer.from(hex, 'hex')))).toEqual(value);
  expect(encodeGraphson(pageOf(value), 3)).toContain(json);
  expect(encodeBinary(pageOf(value)).toString('hex').slice(-hex.length)).toBe(hex);
});

test('a tree is sent as one only to a client that reads trees', () => {
  const tree = new Tree([['a', new Tree()]]);
  const hexOf = (userAgent) => encodeBinary(pageOf(tree, { driver: driverOf(userAgent) })).toString('hex');
  expect(hexOf('app Gremlin-Java.3.8.1 17')).toMatch(/2b00000000010300000000016100000000$/);
  expect(hexOf('app Gremlin-Javascript.3.8.2 v20')).toMatch(/0a0000000001030000000001610a0000000000$/);
});

test.each([
  ['app Gremlin-Javascript.3.8.2 v20', 'g:Double', 'g:Int32'],
  ['Node.js/22', 'g:Double', 'g:Int32'],
  ['app Gremlin-Python.3.8.2 3.11', 'gx:BigDecimal', 'g:Int32'],
  ['app Gremlin-Java.3.8.1 17', 'gx:BigDecimal', 'gx:LocalTime'],
])('the driver %s gets only the types that it reads', (userAgent, ...types) => {
  const json = '[{"@type":"gx:BigDecimal","@value":1.5},{"@type":"gx:LocalTime","@value":"00:01"}]';
  const page = pageOf(argumentOf(decodeGraphson, jsonRequest(json)), { driver: driverOf(userAgent) });
  const [{ '@value': traverser }] = JSON.parse(encodeGraphson(page, 2)).result.data;
  expect(traverser.value.map((number) => number['@type'])).toEqual(types);
});

test('GraphSON 1 with types has Java classes in both directions', () => {
  const args = '{"@class":"java.util.HashMap","x":["java.util.ArrayList",[["java.lang.Long",5],"a"]]}';
  const request = `{"@class":"RequestMessage","requestId":["java.util.UUID","r"],"op":"eval","args":${args}}`;
  const value = argumentOf(decodeGraphson, request);
  expect(value).toMatchObject([{ type: 'Int64', value: 5 }, 'a']);
  const encode = (result) => encodeGraphson(pageOf(result, { asTraversers: false }), 1);
  expect(encode(value)).toContain('"data":["java.util.ArrayList",[["java.util.ArrayList",[5,"a"]]]]');
  expect(() => encode(new ValueMap([['@class', 'java.io.File']]))).toThrow('cannot carry');
});

const numbers = (count) => [...Array(count).keys()];

test.each([
  ['a long list', numbers(4_096)],
  ['many short lists', numbers(16).map(() => numbers(16).map(() => numbers(16)))],
  ['a large map', new ValueMap(numbers(4_096).map((n) => [n ? `k${n}` : '__proto__', [n]]))],
])('%s is encoded in steps, and whole', (_name, value) => {
  const response = pageOf(value, { asTraversers: false });
  for (const steps of [binarySteps(response), graphsonSteps(response, 2), graphsonSteps(response, 3)])
    expect([...steps].length).toBeGreaterThanOrEqual(15);
  const plain = Array.isArray(value) ? value : Object.fromEntries(value.entries());
  expect(encodeGraphson(response, 2)).toContain(JSON.stringify(plain));
  const [typed] = JSON.parse(encodeGraphson(response, 3)).result.data['@value'];
  expect(keyOf(argumentOf(decodeGraphson, jsonRequest(JSON.stringify(typed))))).toBe(keyOf(value));
  const headBytes = encodeBinary(pageOf(null, { asTraversers: false })).length - 2;
  const bytes = encodeBinary(response).subarray(headBytes);
  expect(keyOf(argumentOf(decodeBinary, binaryRequest(bytes)))).toBe(keyOf(value));
});
