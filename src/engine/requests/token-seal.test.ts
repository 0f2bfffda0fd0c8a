import { expect, test } from 'vitest';
import { TokenSeal } from './token-seal.ts';

const seal = new TokenSeal('secret');
const BODY = Buffer.from('a place');

test('a sealed token opens only with the same secret and purpose', () => {
  const token = seal.seal('feed x', BODY);
  expect(token).toMatch(/^[\w-]+$/);
  expect(new TokenSeal('secret').open('feed x', token)).toEqual(BODY);
  expect(seal.open('feed y', token)).toBeUndefined();
  expect(new TokenSeal('another').open('feed x', token)).toBeUndefined();
});

test('moving bytes from the body into the purpose breaks the seal', () => {
  const bytes = Buffer.from(seal.seal('feed x', BODY), 'base64url');
  expect(seal.open('feed xa', bytes.subarray(1).toString('base64url'))).toBeUndefined();
});

test('a changed, truncated or padded token does not open', () => {
  const token = seal.seal('feed x', BODY);
  for (let i = 0; i < token.length; i++) {
    const other = token.charAt(i) === 'A' ? 'B' : 'A';
    expect(seal.open('feed x', token.slice(0, i) + other + token.slice(i + 1))).toBeUndefined();
    expect(seal.open('feed x', token.slice(0, i))).toBeUndefined();
  }
  for (const text of [`${token}A`, `${token}=`, ` ${token}`, 'é'])
    expect(seal.open('feed x', text)).toBeUndefined();
});
