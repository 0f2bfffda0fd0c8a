import fc from 'fast-check';
import { expect, test } from 'vitest';
import { GremlinError } from '../errors.ts';
import { decodeBinary } from './binary-reader.ts';
import { TYPE, VERSION } from './binary-types.ts';
import { Request } from './format.ts';
import { decodeGraphson } from './graphson-reader.ts';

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

function fuzz(decode, requests) {
  const outcomes = fc.sample(requests, { seed: 1, numRuns: 5_000 }).map((bytes) => outcomeOf(decode, bytes));
  expect(new Set(outcomes)).toEqual(new Set(['decoded', 'refused']));
}

/** A request with one argument, whose value is `bytes`. */
const binaryRequest = (bytes) => [VERSION, ...Buffer.alloc(27), 1, TYPE.Null, 1, ...bytes];
const jsonRequest = (text) => `{"requestId":"r","op":"eval","args":{"x":${text}}}`;

test('fuzz: GraphBinary', () => {
  const header = fc.constantFrom(...Object.values(TYPE)).map((code) => [code, 0]);
  const piece = fc.oneof(
    header,
    fc.nat(2).map((length) => [0, 0, 0, length]),
    fc.nat(255),
    fc.constant([TYPE.Null, 1]),
  );
  fuzz(
    decodeBinary,
    fc.tuple(header, fc.array(piece, { maxLength: 20 })).map((pieces) => binaryRequest(pieces.flat(2))),
  );
});

test('fuzz: GraphSON', () => {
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
  fuzz(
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
