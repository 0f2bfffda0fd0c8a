import { createServer } from 'node:http';
import { Duplex } from 'node:stream';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { runs } from '../../../test/kit/properties.ts';
import { HeadReader } from './http-head-reader.ts';

const PLAIN =
  'POST /a?b HTTP/1.1\r\nHost: h\r\nConnection: keep-alive\r\nX-A: b: c\r\nx-b: \r\ncontent-length: 12\r\n\r\n';

const bytesOf = (text: string) => Buffer.from(text, 'latin1');

/** How node:http parses the bytes. */
function readByNode(bytes: Buffer): Promise<unknown> {
  return new Promise((resolve) => {
    const server = createServer({ requireHostHeader: false }, async (request) => {
      const bodyBytes = Buffer.concat(await request.toArray()).length;
      resolve({ method: request.method, target: request.url, headers: request.headers, bodyBytes });
    });
    const socket = new Duplex({ read: () => undefined, write: () => undefined });
    server.on('clientError', resolve).emit('connection', socket);
    socket.push(bytes);
  });
}

test('every head that the fast reader accepts parses as in node:http, whatever came before', async () => {
  const piece = fc.oneof(
    fc.constantFrom('', ' ', '\t', '\r', '\n', '\r\n', ':', ': ', '0', '+', 'a', 'B'),
    fc.nat(255).map((code) => String.fromCharCode(code)),
  );
  const edits = fc.array(fc.tuple(fc.nat(PLAIN.length), fc.nat(2), piece), { minLength: 1, maxLength: 2 });
  const reader = new HeadReader();
  let compared = 0;
  for (const some of await fc.sample(edits, { numRuns: runs(4_000) })) {
    const text = some.reduce((all, [at, cut, put]) => all.slice(0, at) + put + all.slice(at + cut), PLAIN);
    const head = reader.read(bytesOf(text));
    expect(head, text).toEqual(new HeadReader().read(bytesOf(text)));
    if (head === undefined) continue;
    const { headBytes, ...meaning } = head;
    const whole = bytesOf(text.slice(0, headBytes) + 'x'.repeat(head.bodyBytes));
    expect(await readByNode(whole), text).toEqual(meaning);
    compared++;
  }
  expect(compared).toBeGreaterThan(runs(300));
});

test.each([
  'Transfer-Encoding: chunked',
  'Content-Length: 1\r\ncontent-length: 1',
  'content-length: 0x1',
  'content-length : 1',
  'Expect: 100-continue',
  'Connection: close',
  'Upgrade: h2c',
  'a: folded\r\n line',
  'a: b\nc: d',
  '__proto__: x',
  'constructor: x',
])('the fast reader declines %j', (lines) => {
  expect(new HeadReader().read(bytesOf(`POST / HTTP/1.1\r\n${lines}\r\n\r\n`))).toBeUndefined();
});

test('a prefix of a cached head is not taken for the whole head', () => {
  const reader = new HeadReader();
  expect(reader.read(bytesOf(PLAIN))?.headBytes).toBe(PLAIN.length);
  for (let end = 0; end < PLAIN.length; end++)
    expect(reader.read(bytesOf(PLAIN.slice(0, end)))).toBeUndefined();
});
