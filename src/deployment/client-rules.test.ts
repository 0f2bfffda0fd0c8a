/** The client rules on real ports. A PROXY header gives a connection another address. */
import { once } from 'node:events';
import { connect } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { expect, onTestFinished, test } from 'vitest';
import { frame } from '../../test/kit/cql-client.ts';
import { messageOf } from '../../test/kit/mongo-client.ts';
import { createDevelopmentCertificates } from '../runtime/index.ts';
import { listenApis } from './api-listeners.ts';
import { listenHttpApi } from './http-listener.ts';

const host = '127.0.0.1';
const REMOTE = '192.0.2.1';
const { key, cert, authority } = await createDevelopmentCertificates({ nowMs: Date.now() });
const served = () => ({ status: 200, headers: [], body: 'served' });
const get = (path, more = '') => `GET ${path} HTTP/1.1\r\nhost: localhost\r\n${more}\r\n`;
const UPGRADE =
  'connection: upgrade\r\nupgrade: websocket\r\nsec-websocket-version: 13\r\n' +
  `sec-websocket-key: ${Buffer.alloc(16).toString('base64')}\r\n`;

async function listen(rules, fastPath = true) {
  const common = { host, tls: { key, cert, ...rules }, proxies: [host], fastPath };
  const accept = (_, connection) => ({ onData: () => connection.write('served'), onClose() {} });
  const ports = ['mongo', 'cassandra', 'gremlin', 'table'].map((api) => ({ api, port: 0 }));
  const target = { accept, handle: served };
  const apis = await listenApis({ ...common, ports, reserved: [] }, () => target);
  const [sql, management] = await Promise.all(
    ['sql', 'management'].map((api) => listenHttpApi(api, { ...common, port: 0, handler: served })),
  );
  onTestFinished(() => Promise.all([apis, sql, management].map((one) => one.close())));
  return { ...apis.ports, sql: sql.port, management: management.port };
}

/** `served`, or the flag that the refusal names. */
async function outcome(port, request, peer, secure) {
  const carrier = connect({ host, port });
  await new Promise((done) => carrier.write(`PROXY TCP4 ${peer} ${host} 1 1\r\n`, done));
  const socket = secure ? connectTls({ socket: carrier, ca: authority.cert, host }) : carrier;
  socket.write(request);
  let text = '';
  for (;;) {
    text += (await once(socket, 'data'))[0].toString('latin1');
    const [found] = /served|101 Switching|--allow-public-key|--no-require-tls/.exec(text) ?? [];
    if (found === undefined) continue;
    socket.destroy();
    return found.startsWith('--') ? found : 'served';
  }
}

async function outcomes(ports, peer, secure, header = '') {
  const requests = {
    sql: get('/dbs', header),
    table: get('/Tables', header),
    gremlin: get('/', UPGRADE + header),
    ...(header === '' && { mongo: messageOf({ hello: 1 }), cassandra: frame(5) }),
  };
  const asked = Object.entries(requests).map(([api, request]) => outcome(ports[api], request, peer, secure));
  return [...new Set(await Promise.all(asked))].join();
}

const [YES, KEY, TLS] = ['served', '--allow-public-key', '--no-require-tls'];

test.each([
  [{ remoteClients: 'refused' }, [YES, YES, KEY, KEY, KEY]],
  [{ remoteClients: 'tls' }, [YES, YES, TLS, YES, YES]],
  [{ remoteClients: 'served' }, [YES, YES, YES, YES, YES]],
  [{ remoteClients: 'tls', requireTls: true }, [TLS, YES, TLS, YES, TLS]],
])('%o on the ports of the five APIs', async (rules, expected) => {
  for (const fastPath of [true, false]) {
    const ports = await listen(rules, fastPath);
    const found = [
      ...[host, REMOTE].flatMap((peer) => [false, true].map((secure) => outcomes(ports, peer, secure))),
      outcomes(ports, host, false, `x-forwarded-for: ${REMOTE}\r\n`),
    ];
    expect(await Promise.all(found)).toEqual(expected);
    expect(await outcome(ports.sql, get('/ready'), REMOTE), 'a probe').toBe(YES);
  }
});

test('management needs TLS beyond loopback, except for its probes', async () => {
  const { management } = await listen({ remoteClients: 'tls' });
  expect(await outcome(management, get('/metrics'), REMOTE)).toBe(TLS);
  expect(await outcome(management, get('/metrics'), REMOTE, true)).toBe(YES);
  expect(await outcome(management, get('/metrics'), host)).toBe(YES);
  expect(await outcome(management, get('/readyz'), REMOTE)).toBe(YES);
});

test("a client gains nothing by the headers of the server's own proxy", async () => {
  const { sql } = await listen({ remoteClients: 'tls' });
  expect(await outcome(sql, get('/dbs', 'sec-orrery-proxy: 1\r\nsec-orrery-tls: 1\r\n'), REMOTE)).toBe(TLS);
});
