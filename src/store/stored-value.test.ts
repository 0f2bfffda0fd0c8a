import { expect, test } from 'vitest';
import { StoreDamagedError } from './store.ts';
import { fromStored, toStored } from './stored-value.ts';

const KEY = Buffer.from('some key!');

function* bitFlips(bytes: Buffer) {
  for (let bit = 0; bit < 8 * bytes.length; bit++)
    yield Buffer.from(bytes.map((byte, at) => (at === bit >> 3 ? byte ^ (1 << (bit & 7)) : byte)));
}

test.each([0, 1, 65_532, 65_533])('a value of %i bytes comes back and is never stored empty', (length) => {
  const value = Buffer.alloc(length, 'abc');
  const stored = toStored(KEY, value);
  expect(stored.length).toBeGreaterThan(0);
  expect(fromStored(KEY, stored).equals(value)).toBe(true);
});

test.each(['', '{"n":7391846205}'])('every flipped bit and every truncation of "%s" is found', (text) => {
  const stored = toStored(KEY, Buffer.from(text));
  for (const key of bitFlips(KEY)) expect(() => fromStored(key, stored)).toThrow(StoreDamagedError);
  for (const damaged of bitFlips(stored)) expect(() => fromStored(KEY, damaged)).toThrow(StoreDamagedError);
  for (let length = 0; length < stored.length; length++)
    expect(() => fromStored(KEY, stored.subarray(0, length))).toThrow(StoreDamagedError);
});
