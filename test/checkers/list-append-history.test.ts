import { expect, test } from 'vitest';
import { findAnomalies } from './list-append-history.ts';

const digits = (text) => [...text].map(Number);

/** `x+1` appends 1 to x, and `x=12` reads [1, 2]. The words `aborted`, `unknown` and `remote` set a property. */
function anomaliesOf(transactions: string[], final: string) {
  const history = transactions.map((text, at) => ({
    name: `T${at + 1}`,
    outcome: text.match(/aborted|unknown/)?.[0] ?? 'committed',
    isRemote: text.includes('remote'),
    operations: [...text.matchAll(/(\w)([+=])(\d*)/g)].map(([, key, sign, rest]) =>
      sign === '+' ? { kind: 'append', key, value: Number(rest) } : { kind: 'read', key, list: digits(rest) },
    ),
  }));
  return findAnomalies(history, new Map(final.split(' ').map((one) => [one[0], digits(one.slice(2))])));
}

test.each([
  ['a serial history', ['x+1 y+2', 'x=1 x+3 x=13', 'x=13 y=2'], 'x=13 y=2'],
  ['write skew', ['x= y= x+1', 'x= y= y+2'], 'x=1 y=2'],
  ['the read-only anomaly', ['x= y= x+1', 'y= y+2', 'x= y=2'], 'x=1 y=2'],
  ['a stale snapshot', ['x+1', 'x=1', 'x='], 'x=1'],
  ['unknown outcomes either way', ['x+1 y+2 unknown', 'x+3 y+4 unknown', 'x=1 y=2'], 'x=1 y=2'],
  ['an aborted transaction that read its own write', ['x+1 x=1 aborted'], 'x='],
  ['a long fork in other regions', ['x+1', 'y+2', 'x=1 y= remote', 'x= y=2 remote'], 'x=1 y=2'],
])('allows %s', (_name, transactions, final) => {
  expect(anomaliesOf(transactions, final)).toEqual([]);
});

test.each([
  [['G0'], ['x+1 y+2', 'x+3 y+4'], 'x=13 y=42'],
  [['G1a'], ['x+1 aborted'], 'x=1'],
  [['G1a', 'lost update'], ['x+1 aborted', 'x=1'], 'x='],
  [['G1b', 'G-single'], ['x+1 x+2', 'x=1'], 'x=12'],
  [['G1c'], ['x+1 y=2', 'y+2 x=1'], 'x=1 y=2'],
  [['G-single'], ['x+1', 'x=1 y+2', 'x= y=2'], 'x=1 y=2'],
  [['G-single'], ['x= x+1', 'x= x+2'], 'x=12'],
  [['G-single'], ['x+1', 'x=1 y+2', 'x= y=2 z+3 aborted'], 'x=1 y=2'],
  [['G-nonadjacent'], ['x+1', 'y+2', 'x=1 y=', 'x= y=2'], 'x=1 y=2'],
  [['lost update'], ['x+1', 'x+2'], 'x=2'],
  [['lost update'], ['x+1 unknown', 'x=1', 'x+2'], 'x=2'],
  [['fractured read', 'G-single'], ['x+1 y+2', 'x=1 y='], 'x=1 y=2'],
  [['fractured read'], ['x+1 y+2', 'x=1 y= remote'], 'x=1 y=2'],
  [['fractured read'], ['x+1 y+2 unknown'], 'x=1 y='],
  [['internal'], ['x+1', 'x= x=1'], 'x=1'],
  [['internal'], ['x+1 x='], 'x=1'],
  [['duplicate'], ['x+1'], 'x=11'],
  [['unwritten value'], ['x+1'], 'x=1 y=1'],
])('finds %j in %j', (kinds, transactions, final) => {
  expect(anomaliesOf(transactions, final).map(({ kind }) => kind)).toEqual(kinds);
});

test('names the transactions and lists of a cycle', () => {
  const [{ message }] = anomaliesOf(['x= x+1', 'x= x+2'], 'x=12');
  expect(message).toBe('T2 -rw(x)-> T1 -ww(x)-> T2');
});
