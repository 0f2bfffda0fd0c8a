import { expect, test } from 'vitest';
import { sameSecret } from './same-secret.ts';

test('a secret equals itself, as text or as bytes', () => {
  expect(sameSecret('größe', 'größe')).toBe(true);
  expect(sameSecret(Buffer.from('größe'), 'größe')).toBe(true);
});

test.each(['', 'ke', 'kex', 'key\0', 'keys', 'kéy'])('%j is not the secret', (given) => {
  expect(sameSecret(given, 'key')).toBe(false);
});
