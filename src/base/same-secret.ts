import { timingSafeEqual } from 'node:crypto';

/** Compares in a time that reveals neither the content of `expected` nor whether the lengths match. */
export function sameSecret(given: string | Uint8Array, expected: string | Uint8Array): boolean {
  const left = typeof given === 'string' ? Buffer.from(given) : given;
  const right = typeof expected === 'string' ? Buffer.from(expected) : expected;
  const isSameLength = left.length === right.length;
  return timingSafeEqual(left, isSameLength ? right : left) && isSameLength;
}
