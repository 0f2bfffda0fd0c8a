import { once } from 'node:events';
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { fetchManagement } from './management-client.ts';

async function serve(handler) {
  const server = createServer(handler);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${server.address().port}`;
}

test('a redirect to another origin keeps the body, and drops the key', async () => {
  const echo = await serve(async (request, response) =>
    response.end(`${await text(request)} ${request.headers.authorization}`),
  );
  const front = await serve((_, response) => response.writeHead(308, { location: echo }).end());
  const sent = { method: 'DELETE', body: 'é', headers: { authorization: 'key' } };
  expect(String((await fetchManagement(echo, '/', sent)).bytes)).toBe('é key');
  expect(String((await fetchManagement(front, '/', sent)).bytes)).toBe('é undefined');
});
