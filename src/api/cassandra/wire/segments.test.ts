import { expect, test } from 'vitest';
import { ByteQueue } from './byte-queue.ts';
import { takeSegment, toSegments } from './segments.ts';

function payloadOf(hex, isCompressed) {
  const input = new ByteQueue();
  input.push(Buffer.from(hex, 'hex'));
  return takeSegment(input, isCompressed, 100)?.toString();
}

test("segments equal those of Python's driver", () => {
  const [plain, withLz4] = ['05000219999a68656c6c6f74800eb6', '0500000004e4ab8e68656c6c6f74800eb6'];
  expect(toSegments(Buffer.from('hello'), undefined).toString('hex')).toBe(plain);
  expect(toSegments(Buffer.from('hello'), 0).toString('hex')).toBe(withLz4);
  expect([payloadOf(plain, false), payloadOf(withLz4, true)]).toEqual(['hello', 'hello']);
  expect(payloadOf('0c00c800042175fe2f616202004a50626162616281b6c773', true)).toBe('ab'.repeat(50));
  expect(payloadOf(plain.slice(0, -2), false)).toBeUndefined();
});
