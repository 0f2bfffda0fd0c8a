import { expect, test } from 'vitest';
import { Transaction } from './transaction.ts';

const entry = { collection: { record: { rid: 'r' } }, key: { partitionKey: [1], id: 'a' } };
const body = Buffer.alloc(1 << 20);
const tooLarge = expect.objectContaining({ code: 257 });

function write(transaction, mebibytes) {
  for (let count = 0; count < mebibytes; count++) transaction.write(entry, { kind: 'put', body });
  return transaction;
}

test('a transaction holds 32 MiB', () => {
  const full = write(new Transaction(0, { bytes: 0 }), 32);
  expect(() => write(full, 1)).toThrow(tooLarge);
});

test('the transactions of a region hold 256 MiB, which aborts and timeouts release', () => {
  const memory = { bytes: 0 };
  const open = Array.from({ length: 8 }, () => write(new Transaction(0, memory), 32));
  const late = new Transaction(0, memory);
  expect(() => write(late, 1)).toThrow(tooLarge);
  late.abort();
  for (const transaction of open) transaction.expire(60_001);
  expect(memory.bytes).toBe(0);
});
