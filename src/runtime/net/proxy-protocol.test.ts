import { once } from 'node:events';
import { connect } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { describe, expect, onTestFinished, test } from 'vitest';
import { listenHttp } from '../http/node-http.ts';
import { createClusterCertificate } from '../tls/cluster-certificates.ts';
import { listenConnections } from './connection-listener.ts';

const host = '127.0.0.1';
const { cert, key, authority } = await createClusterCertificate({ hosts: [host], nowMs: Date.now() });
const REQUEST = 'GET / HTTP/1.1\r\nhost: a\r\nconnection: close\r\n\r\n';
const TEXT = Buffer.from('PROXY TCP4 192.0.2.7 192.0.2.1 5000 443\r\n');
const binary = (hex: string) => Buffer.from(`0d0a0d0a000d0a515549540a${hex}`, 'hex');
const IPV6 = `20010db8${'0'.repeat(23)}7`;

const http = (fastPath: boolean) => (options) =>
  listenHttp({
    ...options,
    fastPath,
    bodyBytesMax: 100,
    handler: ({ peer }) => ({ status: 200, headers: [], body: `from ${peer}:0` }),
  });
const stream = (options) =>
  listenConnections({
    ...options,
    transport: 'stream',
    accept: (connection) => ({
      onData() {
        connection.write(`from ${connection.peer}`);
        connection.close();
      },
      onClose: () => undefined,
    }),
  });

describe.each([
  ['the HTTP fast path', http(true)],
  ['node:http', http(false)],
  ['a byte stream', stream],
])('%s', (_name, listen) => {
  async function clientSeen(header: Buffer, { proxies = [host], isSecure = false } = {}) {
    const listener = await listen({ host, port: 0, tls: { cert, key }, proxies });
    onTestFinished(() => listener.close());
    const raw = connect(listener.port, host).on('error', () => undefined);
    await once(raw, 'connect');
    await new Promise((done) => raw.write(header.subarray(0, 3), done));
    raw.write(Buffer.concat([header.subarray(3), Buffer.from(isSecure ? '' : REQUEST)]));
    const socket = isSecure ? connectTls({ socket: raw, host, ca: authority.cert }) : raw;
    if (isSecure) socket.write(REQUEST);
    let text = '';
    socket.on('data', (data) => (text += data));
    await new Promise((done) => socket.once('close', done));
    return /from \[?(.*?)\]?:\d+$/.exec(text)?.[1];
  }

  test.each([
    ['version 1', TEXT, '192.0.2.7'],
    ['version 2 with an extension', binary('21110010c0000207c0000201138801bb04000100'), '192.0.2.7'],
    ['version 2 over IPv6', binary(`21210024${IPV6}${IPV6}138801bb`), '2001:db8::7'],
    ['a health check', binary('20000000'), host],
  ])('takes the client from %s, with and without TLS', async (_title, header, client) => {
    for (const isSecure of [false, true]) expect(await clientSeen(header, { isSecure })).toBe(client);
  });

  test("drops a balancer's connection without a valid header", async () => {
    for (const header of [Buffer.alloc(0), Buffer.from('PROXY TCP4 name b 1 2\r\n'), binary('21110002ffff')])
      expect(await clientSeen(header)).toBeUndefined();
  });

  test("serves a probe without a header, but not under the balancer's address", async () => {
    expect(await clientSeen(Buffer.from('GET /alive HTTP/1.1\r\nhost: a\r\n\r\n'))).toBe('::');
  });

  test('ignores the header from an address that is not a listed proxy', async () => {
    expect(await clientSeen(TEXT, { proxies: ['10.0.0.0/8'] })).not.toBe('192.0.2.7');
  });
});
