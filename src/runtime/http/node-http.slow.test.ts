import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import {
  Agent,
  Server as HttpServer,
  request as httpRequest,
  type IncomingMessage,
  type RequestOptions,
} from 'node:http';
import { connect as connectHttp2 } from 'node:http2';
import { Agent as TlsAgent, request as tlsRequest } from 'node:https';
import { connect, type Server, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect as tlsConnect } from 'node:tls';
import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { createDevelopmentCertificates } from '../tls/node-tls-certificates.ts';
import type { HttpHandler, HttpListener, HttpRequest, HttpResponse } from './http.ts';
import { listenHttp } from './node-http.ts';

const { key, cert, authority } = await createDevelopmentCertificates({ nowMs: Date.now() });
const TLS = { key, cert };
const JSON_TYPE = ['content-type', 'application/json'];
const BODY_MAX = 10_000;

const open: HttpListener[] = [];
const agents: Agent[] = [];

afterEach(async () => {
  for (const agent of agents.splice(0)) agent.destroy();
  await Promise.all(open.splice(0).map((listener) => listener.close()));
});

/** Echoes the request. */
const mirror: HttpHandler = ({ method, target, secure, body, headers }) => ({
  status: 200,
  headers: JSON_TYPE,
  body: JSON.stringify({ method, target, secure, body: body.toString(), custom: headers['x-custom'] }),
});

async function listen(handler: HttpHandler = mirror, more = {}): Promise<HttpListener> {
  const refuse = (status: number): HttpResponse => ({
    status,
    headers: JSON_TYPE,
    body: `{"refused":${status}}`,
  });
  const options = { host: '127.0.0.1', port: 0, handler, tls: TLS, bodyBytesMax: BODY_MAX, refuse };
  const listener = await listenHttp({ ...options, ...more });
  open.push(listener);
  return listener;
}

interface Received {
  readonly status: number;
  readonly headers: IncomingMessage['headers'];
  readonly text: string;
  readonly socket: Socket;
}

function ask(
  port: number,
  options: RequestOptions & { secure?: boolean; body?: string | Buffer } = {},
): Promise<Received> {
  const { secure, body, ...rest } = options;
  const send = secure === true ? tlsRequest : httpRequest;
  return new Promise((resolve, reject) => {
    const all = { host: 'localhost', port, ...(secure === true ? { ca: authority.cert } : {}), ...rest };
    const outgoing = send(all, (response) => {
      const chunks: Buffer[] = [];
      response.on('data', (chunk: Buffer) => chunks.push(chunk));
      response.on('end', () => {
        const { statusCode = 0, headers, socket } = response;
        resolve({ status: statusCode, headers, text: Buffer.concat(chunks).toString(), socket });
      });
    });
    outgoing.on('error', reject);
    outgoing.end(body);
  });
}

/** Sends raw bytes, with a pause after each piece, and collects what comes until the server closes. */
function raw(
  port: number,
  text: string | readonly string[],
  secure = false,
  { readsLate = false } = {},
): Promise<string> {
  return new Promise((resolve, reject) => {
    const socket = secure
      ? tlsConnect({ port, host: 'localhost', ca: authority.cert })
      : connect({ port, host: '127.0.0.1' });
    let received = '';
    socket.on('data', (chunk: Buffer) => {
      received += chunk.toString('latin1');
    });
    socket.on('close', () => resolve(received));
    socket.on('error', reject);
    socket.setNoDelay().once(secure ? 'secureConnect' : 'connect', async () => {
      if (readsLate) socket.pause();
      for (const piece of [text].flat()) {
        socket.write(piece);
        await sleep(10);
      }
      socket.resume();
    });
  });
}

describe('HTTP and HTTPS on one port', () => {
  test.each([false, true])('secure: %s', async (secure) => {
    const { port } = await listen();
    const answer = await ask(port, {
      secure,
      path: '/a?b=%20',
      method: 'PUT',
      body: 'é',
      headers: { 'x-custom': '1' },
    });
    expect(answer.status).toBe(200);
    expect(JSON.parse(answer.text)).toEqual({
      method: 'PUT',
      target: '/a?b=%20',
      secure,
      body: 'é',
      custom: '1',
    });
    expect(answer.headers['content-length']).toBe(String(Buffer.byteLength(answer.text)));
    expect(answer.headers['transfer-encoding']).toBeUndefined();
  });

  test.each([false, true])('connections are kept; secure: %s', async (secure) => {
    const { port } = await listen();
    const agent = new (secure ? TlsAgent : Agent)({ keepAlive: true, maxSockets: 1 });
    agents.push(agent);
    const sockets = new Set<Socket>();
    for (let i = 0; i < 5; i++) sockets.add((await ask(port, { secure, agent })).socket);
    expect(sockets.size).toBe(1);
  });

  test('a request that arrives byte by byte is served', async () => {
    const { port } = await listen();
    const socket = connect({ port, host: '127.0.0.1', noDelay: true });
    const text = 'GET /slow HTTP/1.1\r\nConnection: close\r\n\r\n';
    const received = new Promise<string>((resolve) => socket.on('data', (data) => resolve(String(data))));
    for (const byte of text) {
      socket.write(byte);
      await new Promise((done) => setImmediate(done));
    }
    expect(await received).toContain('"/slow"');
  });

  test('silent and aborting clients do not affect others', async () => {
    const { port } = await listen();
    const silent = connect({ port, host: '127.0.0.1' });
    const rude = connect({ port, host: '127.0.0.1' }, () => rude.resetAndDestroy());
    rude.on('error', () => undefined);
    const halfway = connect({ port, host: '127.0.0.1' }, () => halfway.write(Buffer.from([0x16, 3, 1])));
    await new Promise((done) => halfway.on('connect', done));
    expect((await ask(port)).status).toBe(200);
    const closed = new Promise((done) => silent.on('close', done));
    await open.pop()?.close();
    await closed;
    silent.destroy();
    halfway.destroy();
  });
});

describe('answers', () => {
  const answering = (status: number, body: Uint8Array | string | undefined) =>
    listen(() => ({ status, headers: ['etag', '"1"'], body }));

  test.each([
    ['a string', 'grüße 鱀'],
    ['small bytes', Buffer.from('grüße 鱀')],
    ['large bytes', Buffer.alloc(3_000_000, 'é')],
    ['a plain array', new Uint8Array(Buffer.from('plain'))],
  ])('bodies as %s', async (_name, body) => {
    const { port } = await answering(200, body);
    const { text } = await ask(port);
    expect(text === Buffer.from(body).toString()).toBe(true);
  });

  test('no body', async () => {
    expect((await ask((await answering(200, undefined)).port)).headers['content-length']).toBe('0');
    const { headers, status } = await ask((await answering(204, undefined)).port);
    expect([status, headers['content-length'], headers.etag]).toEqual([204, undefined, '"1"']);
    expect((await ask((await answering(304, undefined)).port)).status).toBe(304);
  });

  test('HEAD gets the headers of the body, and no body', async () => {
    const { port } = await listen();
    const { headers, text } = await ask(port, { method: 'HEAD' });
    expect(text).toBe('');
    expect(Number(headers['content-length'])).toBeGreaterThan(10);
  });

  test.each([
    ['plain', 'POST / HTTP/1.1\r\nhost: h\r\ncontent-length: 0\r\n\r\n'],
    ['in chunks', 'POST / HTTP/1.1\r\nhost: h\r\ntransfer-encoding: chunked\r\n\r\n0\r\n\r\n'],
  ])('an answer marked as last closes its connection; asked %s', async (_, request) => {
    const { port } = await listen(() => ({ status: 403, headers: [], body: 'gone', isLast: true }));
    const received = await raw(port, request);
    expect(received).toMatch(/^HTTP\/1.1 403 .*\r\nconnection: close\r\n.*gone$/is);
    expect(received).not.toMatch(/keep-alive/i);
  });

  test('a promise may answer later', async () => {
    const { port } = await listen(async () => {
      await new Promise((done) => setTimeout(done, 5));
      return { status: 201, headers: [], body: 'later' };
    });
    expect(await ask(port)).toMatchObject({ status: 201, text: 'later' });
  });

  test('pipelined requests are answered in their order', async () => {
    const { port } = await listen(async ({ target }) => {
      if (target === '/first') await new Promise((done) => setTimeout(done, 20));
      return { status: 200, headers: [], body: `<${target}>` };
    });
    const received = await raw(
      port,
      'GET /first HTTP/1.1\r\n\r\nGET /second HTTP/1.1\r\nConnection: close\r\n\r\n',
    );
    expect(received.match(/<\/\w+>/g)).toEqual(['</first>', '</second>']);
  });
});

describe.each([false, true])('a connection that leaves the fast path loses nothing; secure: %s', (secure) => {
  const post = (body: string) => `POST / HTTP/1.1\r\ncontent-length: ${body.length}\r\n\r\n${body}`;
  const LAST =
    'POST / HTTP/1.1\r\nconnection: close\r\ntransfer-encoding: chunked\r\n\r\n1\r\nz\r\n0\r\n\r\n';

  test.each([
    ['after an answer', 0, [post('a'), post('bc'), LAST]],
    ['before an answer', 50, [post('a'), post('bc'), LAST]],
    ['after a body in pieces', 0, [post('a'), post('bc').slice(0, -2), 'b', 'c', LAST]],
    ['at the end of a body', 0, [post('a'), post('bc').slice(0, -1), `c${LAST}`]],
    ['within a head', 0, [post('a'), post('bc').slice(0, 20), post('bc').slice(20), LAST]],
  ])('%s', async (_name, answerMs, pieces) => {
    const { port } = await listen(async ({ body }) => {
      await sleep(answerMs);
      return { status: 200, headers: [], body: `<${body}>` };
    });
    expect((await raw(port, pieces, secure)).match(/<\w*>/g)).toEqual(['<a>', '<bc>', '<z>']);
  });

  test('behind answers that are not read yet', async () => {
    const { port } = await listen(({ body }) => {
      const answer = (bytes: number) => ({ status: 200, headers: [], body: `<${body}>`.padEnd(bytes) });
      return `${body}` === '0' ? sleep(100, answer(8_000_000)) : answer(30_000);
    });
    const bodies = Array.from({ length: 20 }, (_, number) => `${number}`);
    const pieces = [post('a') + post('b'), ...bodies.map(post), LAST];
    const received = await raw(port, pieces, secure, { readsLate: true });
    expect(received.match(/(?<=<)\w*(?=>)/g)).toEqual(['a', 'b', ...bodies, 'z']);
  });
});

test('a short answer that the kernel does not accept at once is not overwritten by the next', async () => {
  let onAsked: () => void = () => undefined;
  const { port } = await listen(({ target }) => {
    onAsked();
    return { status: 200, headers: [], body: `<${''.padEnd(8_000, target)}>` };
  });
  const socket = connect({ port, host: '127.0.0.1' }).setNoDelay().pause();
  const sent: string[] = [];
  // One by one, until the server takes no more because nothing is read.
  for (let isAsked = true; isAsked;) {
    const asked = new Promise<boolean>((resolve) => {
      onAsked = () => resolve(true);
    });
    sent.push(`/${sent.length}`);
    socket.write(`GET ${sent.at(-1)} HTTP/1.1\r\nhost: a\r\n\r\n`);
    isAsked = await Promise.race([asked, sleep(200, false)]);
  }
  socket.end();
  const received = Buffer.concat(await socket.toArray()).toString();
  const bodies = received.match(/(?<=<)[^>]*/g) ?? [];
  expect(bodies.length).toBeGreaterThanOrEqual(sent.length - 1);
  expect(bodies.filter((body, place) => body !== ''.padEnd(8_000, sent[place]))).toEqual([]);
});

test('a failed accept affects only that connection', async () => {
  const { port } = await listen();
  const accepted = nextAccepted();
  await ask(port);
  const { server } = (await accepted) as Socket & { server: Server };
  expect(() => server.emit('error', new Error('accept ENFILE'))).not.toThrow();
  expect((await ask(port, { agent: false })).status).toBe(200);
});

describe('clients that end their side early', () => {
  test('are answered all the same', async () => {
    const { port } = await listen(async ({ body }) => {
      await new Promise((done) => setTimeout(done, 20));
      return { status: 201, headers: [], body: `<${body}>` };
    });
    const socket = connect({ port, host: '127.0.0.1', allowHalfOpen: true });
    socket.end('POST / HTTP/1.1\r\ncontent-length: 4\r\n\r\nbody');
    let received = '';
    socket.on('data', (chunk: Buffer) => {
      received += chunk.toString('latin1');
    });
    await new Promise((done) => socket.on('end', done));
    expect(received).toMatch(/^HTTP\/1.1 201 .*<body>$/s);
  });
});

describe('limits', () => {
  const bodiesSeen = async () => {
    const seen: HttpRequest[] = [];
    const listener = await listen((request) => {
      seen.push(request);
      return { status: 200, headers: [], body: String(request.body.length) };
    });
    return { seen, port: listener.port };
  };

  test('the largest body, in one piece and in chunks', async () => {
    const { port } = await bodiesSeen();
    const body = Buffer.alloc(BODY_MAX, 'x');
    expect((await ask(port, { method: 'POST', body })).text).toBe(String(BODY_MAX));
    const headers = { 'transfer-encoding': 'chunked' };
    expect((await ask(port, { method: 'POST', body, headers })).text).toBe(String(BODY_MAX));
    expect((await ask(port, { method: 'POST', headers: { 'content-length': '0' } })).text).toBe('0');
  });

  test.each([
    ['just too large', BODY_MAX + 1, {}],
    ['in chunks', BODY_MAX * 3, { 'transfer-encoding': 'chunked' }],
  ])('%s: the client reads its 413 and keeps the connection', async (_name, size, headers) => {
    const { seen, port } = await bodiesSeen();
    const agent = new Agent({ keepAlive: true, maxSockets: 1 });
    agents.push(agent);
    const refused = await ask(port, { agent, method: 'POST', body: Buffer.alloc(size), headers });
    expect(refused).toMatchObject({ status: 413, text: '{"refused":413}' });
    expect((await ask(port, { agent })).socket).toBe(refused.socket);
    expect(seen.map((request) => request.method)).toEqual(['GET']);
  });

  test('far too large is refused without being read', async () => {
    const { seen, port } = await bodiesSeen();
    const text = `POST / HTTP/1.1\r\ncontent-length: ${BODY_MAX * 1000}\r\n\r\nbeginning`;
    expect(await raw(port, text)).toMatch(/^HTTP\/1.1 413 .*connection: close.*\{"refused":413\}$/s);
    expect(seen).toEqual([]);
  });

  test.each([false, true])('input that is not HTTP gets a 400 with a body; secure: %s', async (secure) => {
    const { port } = await listen();
    expect(await raw(port, 'nonsense\r\n\r\n', secure)).toMatch(
      /^HTTP\/1.1 400 .*\r\n\r\n\{"refused":400\}$/s,
    );
    expect(await raw(port, 'FROB / HTTP/1.1\r\n\r\n', secure)).toContain('{"refused":400}');
  });

  test('a request that was answered with a refusal is not carried out', async () => {
    const { seen, port } = await bodiesSeen();
    const received = await raw(port, 'POST / HTTP/1.1\r\ncontent-length: 1\r\n\r\nxnonsense\r\n\r\n');
    expect(received).toMatch(/^HTTP\/1.1 400 /);
    expect(seen).toEqual([]);
  });

  test('a client that timed out loses its connection, even if it does not close it', async () => {
    const { port } = await listen();
    const accepted = nextAccepted();
    const socket = connect({ port, host: '127.0.0.1', allowHalfOpen: true });
    socket.write('HEAD / HTTP/1.1\r\n\r\nPOST / HTTP/1.1\r\n');
    await once(socket, 'data');
    const own = (await accepted) as Socket & { server: Server };
    const closed = closeOf(own);
    // As node:http does after a minute, and only once.
    own.server.emit('clientError', { code: 'ERR_HTTP_REQUEST_TIMEOUT' }, own);
    expect(String(await once(socket, 'data'))).toMatch(/^HTTP\/1.1 408 /);
    await closed;
    socket.destroy();
  });

  test('headers of 64 KB pass, 200 KB do not', async () => {
    const { port } = await listen();
    const large = await ask(port, { headers: { 'x-custom': 'y'.repeat(65_536) } });
    expect(JSON.parse(large.text).custom).toHaveLength(65_536);
    const text = `GET / HTTP/1.1\r\nx-custom: ${'y'.repeat(200_000)}\r\n\r\n`;
    expect(await raw(port, text).catch(() => 'cut off')).toMatch(/refused":431|cut off/);
  });

  test('no header is lost behind many others, so a page cannot hide those of its browser', async () => {
    const { port } = await listen();
    const many = Object.fromEntries(Array.from({ length: 2_100 }, (_, n) => [`h${n}`, '1']));
    const answer = await ask(port, { headers: { ...many, 'x-custom': 'last' } });
    expect(JSON.parse(answer.text).custom).toBe('last');
  });

  test('without a custom refusal, the listener sends a plain one', async () => {
    const listener = await listenHttp({ host: '127.0.0.1', port: 0, handler: mirror, bodyBytesMax: 10 });
    open.push(listener);
    const answer = await ask(listener.port, { method: 'POST', body: 'more than ten bytes' });
    expect(answer.status).toBe(413);
    expect(JSON.parse(answer.text)).toEqual({ code: 'PayloadTooLarge', message: 'Payload Too Large' });
  });

  test('a port that is taken', async () => {
    const { port } = await listen();
    const second = listenHttp({ host: '127.0.0.1', port, handler: mirror, bodyBytesMax: 10 });
    await expect(second).rejects.toMatchObject({ code: 'EADDRINUSE' });
  });
});

describe('closing', () => {
  test.each([false, true])('finishes open requests, then frees the port; secure: %s', async (secure) => {
    let finish: () => void = () => undefined;
    const arrived = deferred();
    const listener = await listen(async () => {
      arrived.resolve();
      await new Promise<void>((resolve) => {
        finish = resolve;
      });
      return { status: 200, headers: [], body: 'done' };
    });
    const agent = new (secure ? TlsAgent : Agent)({ keepAlive: true });
    agents.push(agent);
    const answer = ask(listener.port, { secure, agent });
    await arrived.promise;
    const closed = listener.close();
    expect(
      await Promise.race([closed.then(() => 'closed'), new Promise((done) => setTimeout(done, 30, 'open'))]),
    ).toBe('open');
    finish();
    const { text, headers } = await answer;
    expect([text, headers.connection]).toEqual(['done', 'close']);
    await closed;
    await expect(ask(listener.port)).rejects.toMatchObject({ code: 'ECONNREFUSED' });
  });

  test.each(['', 'GET / HTTP/1.1\r\n\r\n'])(
    'a slow reader gets a large answer whole, and sends %j meanwhile',
    async (more) => {
      const body = Buffer.alloc(20_000_000, 'x');
      const listener = await listen(() => ({ status: 200, headers: [], body }));
      const socket = connect({ port: listener.port, host: '127.0.0.1' });
      socket.write('GET / HTTP/1.1\r\n\r\n');
      let received = 0;
      await new Promise<void>((done) =>
        socket.once('data', (chunk: Buffer) => {
          received += chunk.length;
          socket.pause();
          done();
        }),
      );
      socket.write(more);
      await sleep(20);
      const closed = listener.close();
      const ended = new Promise((done) => socket.on('close', done));
      socket.on('data', (chunk: Buffer) => {
        received += chunk.length;
      });
      socket.resume();
      await closed;
      await ended;
      expect(received).toBeGreaterThan(body.length);
    },
  );

  test('a request that waits unread behind the last answer does not reset the connection', async () => {
    const body = Buffer.alloc(3_000_000, 'x');
    const accepted = nextAccepted();
    const answerAndClose = async () => {
      client.write(`POST / HTTP/1.1\r\ncontent-length: 1000000\r\n\r\n${'y'.repeat(1_000_000)}`);
      // The server pauses a socket when a second request arrives.
      while (!(await accepted).isPaused()) await sleep(5);
      void listener.close();
      return { status: 200, headers: [], body };
    };
    // A connection that has not signed in is dropped for so much unanswered input.
    const listener = await listen(answerAndClose, { provesSignIn: () => true });
    const client = connect({ port: listener.port, host: '127.0.0.1' });
    client.write('GET / HTTP/1.1\r\n\r\n');
    let received = 0;
    client.on('data', (chunk: Buffer) => {
      received += chunk.length;
    });
    await once(client, 'close');
    expect(received).toBeGreaterThan(body.length);
  });

  test.each([100, 20_000_000])('a body of %i bytes is released only after it was sent', async (length) => {
    const sent = deferred();
    const body = Buffer.alloc(length, 'x');
    const onSent = (): void => {
      body.fill('y'); // a body that is read after this has the wrong bytes
      sent.resolve();
    };
    const listener = await listen(() => ({ status: 200, headers: [], body, onSent }));
    const { text } = await ask(listener.port);
    await sent.promise;
    expect(text).toBe('x'.repeat(length));
  });

  test.each([
    ['was made', 100_000, 0],
    ['had its turn', 0, 100_000],
  ])('a client that left before a large answer %s does not hold it up', async (_name, first, second) => {
    const arrived = deferred();
    const left = deferred();
    const answer = (bytes: number) => ({ status: 200, headers: [], body: Buffer.alloc(bytes) });
    const listener = await listen(({ target }) => {
      if (target === '/first') return left.promise.then(() => answer(first));
      arrived.resolve();
      return answer(second);
    });
    const accepted = nextAccepted();
    const socket = connect({ port: listener.port, host: '127.0.0.1' });
    socket.write('GET /first HTTP/1.1\r\n\r\nGET /second HTTP/1.1\r\n\r\n');
    await arrived.promise;
    socket.resetAndDestroy();
    await closeOf(await accepted);
    left.resolve();
    await new Promise((done) => setImmediate(done));
    await open.pop()?.close();
  });

  test('idle keep-alive connections do not delay it', async () => {
    const listener = await listen();
    const agent = new Agent({ keepAlive: true });
    agents.push(agent);
    await ask(listener.port, { agent });
    await expect.poll(() => Object.keys(agent.freeSockets)).toHaveLength(1);
    const cut = vi.spyOn(HttpServer.prototype, 'closeAllConnections');
    onTestFinished(() => cut.mockRestore());
    await listener.close();
    await listener.close();
    // Otherwise they would be cut after ten seconds.
    expect(cut).not.toHaveBeenCalled();
  });
});

/** The server's end of the next connection. */
function nextAccepted(): Promise<Socket> {
  return new Promise((resolve) => {
    subscribe('net.server.socket', function take(message) {
      unsubscribe('net.server.socket', take);
      resolve((message as { socket: Socket }).socket);
    });
  });
}

function closeOf(socket: Socket): Promise<unknown> {
  return new Promise((done) => socket.once('close', done));
}

function deferred(): { promise: Promise<void>; resolve: () => void } {
  let resolve: () => void = () => undefined;
  const promise = new Promise<void>((done) => {
    resolve = done;
  });
  return { promise, resolve };
}

test.each([
  { fastPath: undefined, expected: 0 },
  { fastPath: false, expected: 2 },
])('with fastPath $fastPath, node:http parses $expected of two requests', async ({ fastPath, expected }) => {
  const listener = await listenHttp({
    host: '127.0.0.1',
    port: 0,
    handler: mirror,
    tls: TLS,
    bodyBytesMax: BODY_MAX,
    fastPath,
  });
  open.push(listener);
  let parsed = 0;
  const count = () => parsed++;
  subscribe('http.server.request.start', count);
  try {
    for (const secure of [false, true])
      expect(JSON.parse((await ask(listener.port, { secure })).text)).toMatchObject({ secure });
  } finally {
    unsubscribe('http.server.request.start', count);
  }
  expect(parsed).toBe(expected);
});

test('without the fast path, closing does not wait for a silent TLS client', async () => {
  const listener = await listenHttp({
    host: '127.0.0.1',
    port: 0,
    handler: mirror,
    tls: TLS,
    bodyBytesMax: BODY_MAX,
    fastPath: false,
  });
  const client = tlsConnect({ host: 'localhost', port: listener.port, ca: authority.cert }).resume();
  // The server sends a session ticket once its side of the handshake is done.
  await once(client, 'session');
  // The timer that would cut the connection after the grace period never fires.
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => vi.useRealTimers());
  await Promise.all([listener.close(), once(client, 'close')]);
  expect(client.destroyed).toBe(true);
});

test.each([
  [['h2'], false],
  [['h2', 'http/1.1'], 'http/1.1'],
])('a TLS client that offers %j negotiates %s, and is served HTTP/1.1', async (ALPNProtocols, chosen) => {
  const { port } = await listen();
  const socket = tlsConnect({ port, host: 'localhost', ca: authority.cert, ALPNProtocols });
  await once(socket, 'secureConnect');
  expect(socket.alpnProtocol).toBe(chosen);
  socket.write('GET / HTTP/1.1\r\nhost: a\r\nconnection: close\r\n\r\n');
  expect((await socket.toArray()).join('')).toMatch(/^HTTP\/1.1 200/);
});

test.each(['plain', 'TLS'])('an HTTP/2 request over %s is told to use HTTP/1.1', async (kind) => {
  const { port } = await listen();
  const createConnection = () =>
    kind === 'plain'
      ? connect(port, '127.0.0.1')
      : tlsConnect({ port, host: 'localhost', ca: authority.cert, ALPNProtocols: ['h2'] });
  const session = connectHttp2('http://localhost', { createConnection });
  const ended = once(session, 'error');
  // The server's settings arrive while the connection stays open for a request.
  await Promise.race([once(session, 'remoteSettings'), ended]);
  expect(session.destroyed).toBe(false);
  const request = session.request({ ':path': '/' });
  await Promise.all([once(request, 'error'), ended]);
  expect(request.rstCode).toBe(13);
});
