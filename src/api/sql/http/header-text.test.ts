import { expect, test } from 'vitest';
import { headerJson, headerText } from './header-text.ts';

/** The header size that Node.js clients accept, less the room for other headers. */
const ROOM = 14_000;

test.each(['', 'half is 100%\n', 'ü€😀'])('%j survives a round trip', (text) => {
  expect(decodeURIComponent(headerText(text))).toBe(text);
});

test('a text that ends in a lone surrogate is still sent', () => {
  expect(decodeURIComponent(headerText('a😀'.slice(0, 2)))).toBe('a\ufffd');
});

test('a text too long for a header is truncated', () => {
  const text = '語😀'.repeat(2000);
  const sent = headerText(text);
  expect(sent.length).toBeLessThan(ROOM);
  expect(sent.length).toBeGreaterThan(ROOM / 2);
  expect(text.startsWith(decodeURIComponent(sent))).toBe(true);
});

test('long lists are truncated to their first members', () => {
  const paths = Array.from({ length: 1000 }, (_, number) => `/語語語${number}/?`);
  const sent = headerJson((shorten) => ({ paths: shorten(paths), others: shorten(['/a/?']) }));
  expect(sent.length).toBeLessThan(ROOM);
  const told = JSON.parse(decodeURIComponent(sent)) as { paths: string[] };
  expect(told.paths.length).toBeGreaterThan(50);
  expect(told.paths).toEqual(paths.slice(0, told.paths.length));
  expect(JSON.parse(decodeURIComponent(headerJson((shorten) => ({ short: shorten([1, 2]) }))))).toEqual({
    short: [1, 2],
  });
});
