import { expect, test } from 'vitest';
import type { HttpRequest } from '../../../runtime/index.ts';
import { refuseReboundPage } from './web-pages.ts';

const BROWSER = { 'accept-language': 'en-US,en;q=0.9' };

function coming(host: string, headers: HttpRequest['headers'], secure = false): () => void {
  const body = Buffer.alloc(0);
  return () => refuseReboundPage({ method: 'GET', target: '/', headers: { host, ...headers }, body, secure });
}

test.each(['evil.example:8081', 'evil.com', 'evil.com.:8081', 'localhost.evil.com', '127.0.0.1.evil.com'])(
  'a page at %s is refused, whether it reads or writes',
  (host) => {
    for (const headers of [BROWSER, { 'accept-language': '' }, { origin: `http://${host}` }])
      expect(coming(host, headers)).toThrow(expect.objectContaining({ code: 'Forbidden' }));
  },
);

test.each([
  'localhost:8081',
  '127.0.0.1:8081',
  '[::1]:8081',
  'orrery',
  'host.docker.internal:8081',
  'app.test',
])('a page may come by %s, as through the proxy of its own site', (host) => {
  expect(coming(host, { ...BROWSER, origin: 'http://localhost:3000' })).not.toThrow();
});

test('by a public name programs may come, and browsers that believe the certificate', () => {
  expect(coming('db.example.com', {})).not.toThrow();
  expect(coming('db.example.com', { 'accept-language': '*', 'sec-fetch-mode': 'cors' })).not.toThrow();
  expect(coming('db.example.com', BROWSER, true)).not.toThrow();
});
