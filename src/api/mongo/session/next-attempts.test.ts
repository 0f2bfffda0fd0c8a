import { expect, test } from 'vitest';
import { NextAttempts } from './next-attempts.ts';

const [orders, stock, carts] = ['orders', 'stock', 'carts'].map((container) => ({
  database: 'd',
  container,
}));

function advised() {
  const attempts = new NextAttempts();
  attempts.note('s', 1, { first: orders, decided: stock, awaited: [] }, 0);
  return attempts;
}

test('advice adds up over the attempts of a transaction', () => {
  const attempts = advised();
  attempts.begin('s', 2, orders);
  attempts.note('s', 2, { first: orders, awaited: [carts] }, 0);
  attempts.begin('s', 3, orders);
  expect(attempts.begin('s', 4, orders)).toEqual({ first: orders, decided: stock, awaited: [carts] });
});

test('another transaction gets no advice', () => {
  expect(advised().begin('s', 2, carts)).toBeUndefined();
  expect(advised().begin('s', 3, orders)).toBeUndefined();
  expect(advised().begin('t', 2, orders)).toBeUndefined();
});
