import { expect, test } from 'vitest';
import { VerifiedSignatures } from './verified-signatures.ts';

test('only the same texts find their signer, until the cache is cleared', () => {
  const cache = new VerifiedSignatures();
  cache.add(['/dbs/a', 'GET', 'signature'], 3);
  expect(cache.signerOf(['/dbs/a', 'GET', 'signature'])).toBe(3);
  for (const other of [
    ['/dbs/b', 'GET', 'signature'],
    ['/dbs/aG', 'ET', 'signature'],
    ['/dbs/\u0161', 'GET', 'signature'],
    ['/dbs/a', 'GET', 'signaturE'],
    ['/dbs/a', 'GET', ''],
  ])
    expect(cache.signerOf(other)).toBe(-1);
  cache.clear();
  expect(cache.signerOf(['/dbs/a', 'GET', 'signature'])).toBe(-1);
});

test('texts that a slot cannot hold are not kept, and stand for no others', () => {
  const cache = new VerifiedSignatures();
  for (const target of ['\u0161', 'a'.repeat(257)]) {
    cache.add([target, 'signature'], 0);
    expect([target, 'a'].map((one) => cache.signerOf([one, 'signature']))).toEqual([-1, -1]);
  }
});

test('most of 2,000 signatures stay, and none finds the signer of another', () => {
  const cache = new VerifiedSignatures();
  const all = Array.from({ length: 2_000 }, (_, n) => [`/dbs/${n}`, `signature ${n * 7_919}`]);
  for (const [n, texts] of all.entries()) cache.add(texts, n % 4);
  const found = all.map((texts) => cache.signerOf(texts));
  expect(found.filter((signer, n) => signer !== -1 && signer !== n % 4)).toEqual([]);
  expect(found.filter((signer) => signer !== -1).length).toBeGreaterThan(1_700);
});
