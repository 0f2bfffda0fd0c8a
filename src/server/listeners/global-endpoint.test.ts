import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { createNodeRuntime, type HttpRequest, listenHttp, unproxied } from '../../runtime/index.ts';
import { createGlobalEndpoint } from './global-endpoint.ts';

const host = '127.0.0.1';
const WRITE = { method: 'POST', target: '//dbs/a%20b', headers: {}, body: Buffer.from('é'), secure: false };

let port: number | undefined;
const endpoint = createGlobalEndpoint({ runtime: createNodeRuntime(), host, regionPort: () => port });
afterAll(() => endpoint.close());

test.each([false, true])('each request reaches the present region unchanged (TLS: %s)', async (secure) => {
  const long = 'x'.repeat(40_000);
  const request = { ...WRITE, secure, headers: { host: 'db.example:8081', 'x-long': long } };
  for (const name of ['A', 'B']) {
    const seen: HttpRequest[] = [];
    const response = { status: 201, headers: ['x-long', long], body: Buffer.from(name) };
    const handler = (received: HttpRequest) => {
      seen.push(unproxied(received));
      return response;
    };
    const region = await listenHttp({ host, port: 0, handler, bodyBytesMax: 100 });
    onTestFinished(() => region.close());
    port = region.port;
    expect(await endpoint.handle(request)).toEqual(response);
    expect(seen).toMatchObject([request]);
    const settableByPages = Object.entries(seen[0].headers).filter(([name]) => !name.startsWith('sec-'));
    expect(unproxied({ ...WRITE, headers: Object.fromEntries(settableByPages) }).secure).toBe(false);
  }
});

test.each(['', 'HTTP/1.1 200 OK\r\ncontent-length: 9\r\n\r\nhalf'])(
  'a write is 503 only when it cannot have been applied (the region ends after %j)',
  async (sent) => {
    const region = createServer((socket) => socket.once('data', () => socket.end(sent))).listen(0, host);
    await once(region, 'listening');
    port = (region.address() as AddressInfo).port;
    expect((await endpoint.handle(WRITE)).status).toBe(408);
    expect((await endpoint.handle({ ...WRITE, method: 'GET' })).status).toBe(503);
    await once(region.close(), 'close');
    expect((await endpoint.handle(WRITE)).status).toBe(503);
    port = undefined;
    expect((await endpoint.handle(WRITE)).status).toBe(503);
  },
);

test('a header value that HTTP cannot carry is a bad request, not an outage', async () => {
  const region = await listenHttp({ host, port: 0, handler: () => expect.unreachable(), bodyBytesMax: 100 });
  onTestFinished(() => region.close());
  port = region.port;
  expect((await endpoint.handle({ ...WRITE, headers: { 'if-match': 'a\nb' } })).status).toBe(400);
});
