import { expect, test } from 'vitest';
import { reasonToDecide } from './deciding.ts';

const KEYS = [[['name', 'last']]];
const patch = (body) => ({
  kind: 'patch',
  body: Buffer.from(typeof body === 'string' ? body : JSON.stringify(body)),
});
const set = (path) => ({ op: 'set', path, value: 1 });

test.each([
  [{ kind: 'upsert' }, [], undefined],
  [{ kind: 'replace', ifMatch: '*' }, [], undefined],
  [{ kind: 'create', ifMatch: '"1"' }, [], undefined],
  [{ kind: 'delete' }, KEYS, undefined],
  [patch([set('/n')]), KEYS, undefined],
  [patch([set('/name/first')]), KEYS, undefined],
  [patch({ condition: null, operations: [{ ...set('/n'), value: { condition: 'new' } }] }), [], undefined],
  [patch('{"condition":'), [], undefined],
  [patch({ operations: [] }), KEYS, undefined],
  [{ kind: 'delete', ifMatch: '"1"' }, [], 'a write with If-Match'],
  [{ kind: 'upsert', ifMatch: '"1"' }, [], 'a write with If-Match'],
  [patch({ condition: 'FROM c WHERE c.n > 0', operations: [set('/n')] }), [], 'a patch with a condition'],
  [patch('{"\\u0063ondition":"FROM c","operations":[]}'), [], 'a patch with a condition'],
  [{ kind: 'create' }, KEYS, 'a write of a unique key'],
  [patch([set('/name')]), KEYS, 'a write of a unique key'],
  [patch([{ op: 'move', from: '/name/last', path: '/old' }]), KEYS, 'a write of a unique key'],
  [{ kind: 'execute' }, [], 'a stored procedure'],
])('write %#', (write, keys, reason) => {
  expect(reasonToDecide(write, keys)).toBe(reason);
});
