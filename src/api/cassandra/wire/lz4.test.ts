import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { compress, decompress } from './lz4.ts';

const runs = fc.array(fc.tuple(fc.uint8Array({ maxLength: 300, size: 'max' }), fc.nat(40)), { maxLength: 8 });
const texts = runs.map((all) => Buffer.concat(all.flatMap(([part, times]) => Array(times).fill(part))));

test('a block gives back its input', async () => {
  await fc.assert(fc.property(texts, (data) => decompress(compress(data), data.length).equals(data)));
});

test('reads overlapping matches and long lengths', () => {
  const block = Buffer.of(0, 0, 1, 29, 0x2f, 97, 98, 2, 0, 255, 4, 0x50, ...Buffer.from('vwxyz'));
  expect(decompress(block, 285).toString()).toBe(`${'ab'.repeat(140)}vwxyz`);
  expect(() => decompress(block, 284)).toThrow('too big');
});

test('repeats shrink, also beyond the reach of an offset', () => {
  const data = Buffer.from(Array.from({ length: 20_000 }, (_, n) => `row ${n % 5000} of a table`).join());
  expect(compress(data).length).toBeLessThan(data.length / 3);
  expect(decompress(compress(data), data.length).equals(data)).toBe(true);
});

test('a damaged block is a protocol error, or has its stated length', async () => {
  const damaging = fc.property(texts, fc.nat(), fc.nat(255), fc.nat(3), (data, at, byte, cut) => {
    const whole = compress(data);
    whole[at % whole.length] = byte;
    const block = whole.subarray(0, whole.length - cut);
    let length: number;
    try {
      length = decompress(block, 1 << 20).length;
    } catch (error) {
      return error.kind === 'protocol';
    }
    return length === block.readUInt32BE(0);
  });
  await fc.assert(damaging);
});
