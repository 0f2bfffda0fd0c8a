import { expect, test } from 'vitest';
import { BufferedTransaction } from './buffered-transaction.ts';

const tooLarge = expect.objectContaining({ code: 257 });

function write(transaction, mebibytes) {
  for (let count = 0; count < mebibytes; count++) transaction.reserve(1 << 20);
  return transaction;
}

test('a transaction holds 32 MiB', () => {
  const full = write(new BufferedTransaction(0, { bytes: 0 }), 32);
  expect(() => write(full, 1)).toThrow(tooLarge);
});

test('the transactions of a region hold 256 MiB, which aborts and timeouts release', () => {
  const memory = { bytes: 0 };
  const open = Array.from({ length: 8 }, () => write(new BufferedTransaction(0, memory), 32));
  const late = new BufferedTransaction(0, memory);
  expect(() => write(late, 1)).toThrow(tooLarge);
  late.abort();
  for (const transaction of open) transaction.expire(60_001);
  expect(memory.bytes).toBe(0);
});
