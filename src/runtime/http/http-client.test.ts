import { once } from 'node:events';
import { createServer } from 'node:http';
import { expect, onTestFinished, test } from 'vitest';
import { HttpClient, SilenceError, sendRequest } from './http-client.ts';

async function serve(handler) {
  const server = createServer(handler);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${server.address().port}`;
}

const begin = (response, then) => response.writeHead(200, { 'content-length': 9 }).write('half', then);

test.each([
  ['before its response', () => undefined],
  ['within its response', (_, response) => begin(response)],
])('a server that falls silent %s fails the request', async (_, handler) => {
  const sent = sendRequest(await serve(handler), { method: 'GET', silenceMs: 50 });
  await expect(sent).rejects.toEqual(new SilenceError('no answer for 0.05 s'));
});

test('half a response is an error', async () => {
  const origin = await serve((_, response) => begin(response, () => response.destroy()));
  await expect(sendRequest(origin, { method: 'GET' })).rejects.toMatchObject({ code: 'ECONNRESET' });
});

test('a client reuses its connection, also after a refusal', async () => {
  const sockets = new Set();
  const origin = await serve((request, response) => {
    sockets.add(request.socket);
    request.pipe(response.writeHead(Number(request.url.slice(1))));
  });
  const client = new HttpClient(origin, { timeoutMs: 20_000 });
  await expect(client.json('POST', '/404', { a: 1 })).rejects.toThrow('status 404: {"a":1}');
  expect(await client.json('POST', '/200', { a: 'é' })).toEqual({ a: 'é' });
  expect(sockets.size).toBe(1);
});

test('the timeout of a client, and closing it, end a request', async () => {
  const hasty = new HttpClient(await serve(() => undefined), { timeoutMs: 20 });
  await expect(hasty.json('GET', '/')).rejects.toMatchObject({ code: 'ABORT_ERR' });
  const closed = new HttpClient(await serve(() => closed.close()), { timeoutMs: 20_000 });
  await expect(closed.json('GET', '/')).rejects.toMatchObject({ code: 'ECONNRESET' });
});
