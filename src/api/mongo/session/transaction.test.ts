import { expect, test } from 'vitest';
import { NextAttempts } from './next-attempts.ts';
import { Transaction } from './transaction.ts';

const tooLarge = expect.objectContaining({ code: 257 });

/** A transaction that reads nothing, and so needs no engine. */
function begin(memory) {
  const services = {
    engine: { account: {} },
    runtime: { uuid: () => 'id' },
    catalog: { seenBy: () => undefined },
    nextAttempts: new NextAttempts(),
    provisionals: { ownerOf: (id) => id, running: new Set() },
  };
  const operation = { startedMs: 0, client: {}, body: new Map(), services, nested: () => undefined };
  return new Transaction(operation, memory, { session: 'session', sequence: 1 });
}

function write(transaction, mebibytes) {
  for (let count = 0; count < mebibytes; count++) transaction.reserve(1 << 20);
  return transaction;
}

test('a transaction holds 128 MiB', () => {
  const full = write(begin({ bytes: 0 }), 128);
  expect(() => write(full, 1)).toThrow(tooLarge);
});

test('the transactions of a region hold 256 MiB, which aborts and timeouts release', () => {
  const memory = { bytes: 0 };
  const open = Array.from({ length: 8 }, () => write(begin(memory), 32));
  const late = begin(memory);
  expect(() => write(late, 1)).toThrow(tooLarge);
  late.abort();
  for (const transaction of open) transaction.expire(60_001);
  expect(memory.bytes).toBe(0);
});
