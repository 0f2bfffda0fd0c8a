import { expect, test } from 'vitest';
import { parseFault } from './fault-body.ts';

const parse = (fields) => parseFault({ kind: 'request', effect: 'reset', count: 1, ...fields }, ['A']);

test('a rule needs no match', () => {
  expect(parse({})).toEqual({ kind: 'request', effect: 'reset', count: 1, match: {}, hits: 0 });
});

test.each([
  [{ effect: 'crash' }, 'effect must be one of throttle,'],
  [{ effect: 'delay' }, 'ms must be a number'],
  [{ ms: 5 }, 'only the effects delay and throttle take ms'],
  [{ count: undefined }, 'either count or probability'],
  [{ probability: 0.5 }, 'either count or probability'],
  [{ count: 1.5 }, 'count must be a whole number'],
  [{ count: undefined, probability: 2 }, 'probability must be a number from 0 to 1'],
  [{ region: 'A' }, "a request fault has no field 'region'"],
  [{ match: 'all' }, 'match must be an object'],
  [{ match: { collection: 'c' } }, "match has no field 'collection'"],
  [
    { match: { api: 'sql', region: 'B' } },
    /match.api must be one of nosql.*; match.region must be one of A$/,
  ],
  [{ match: { operation: 'insert' } }, 'match.operation must be one of'],
  [{ match: { container: '' } }, 'match.container must be'],
  [{ match: { partitionKey: [{}] } }, 'match.partitionKey must be'],
])('%j is refused', (fields, message) => {
  expect(() => parse(fields)).toThrow(message);
});
