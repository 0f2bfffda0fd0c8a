import { afterAll, expect, test } from 'vitest';
import {
  createClusterCertificate,
  createNodeRuntime,
  createTlsNetwork,
  NODE_TLS_NAME,
} from '../../runtime/index.ts';
import { ServiceNetwork } from './service-network.ts';

const issue = () => createClusterCertificate({ hosts: [NODE_TLS_NAME], nowMs: Date.now() });
const [ours, theirs] = [await issue(), await issue()];

function nodeWith({ tls = {}, ...options } = {}) {
  const network = createTlsNetwork({ ...ours, ca: ours.authority.cert, ...tls });
  return new ServiceNetwork({ runtime: createNodeRuntime(), network, clusterId: 'ours', ...options });
}

const server = nodeWith({ versions: { min: 1, max: 2 } });
const listener = await server.open('127.0.0.1:0');
const address = `${listener.address}/greeter`;
await server.listen(address, (channel) => channel.send(Buffer.from('first')));
afterAll(() => listener.close());

test('nodes with a common version connect, and no early frame is lost', async () => {
  const channel = await nodeWith({ versions: { min: 2, max: 3 } }).connect(address);
  expect(`${await new Promise((resolve) => channel.onFrame(resolve))}`).toBe('first');
});

test.each([
  ['a certificate of another authority', { tls: theirs }, /handshake/],
  ['no certificate', { tls: { cert: undefined, key: undefined } }, /handshake/],
  ['trust in another authority', { tls: { ca: theirs.authority.cert } }, /certificate/],
  ['another cluster id', { clusterId: 'theirs' }, /another cluster/],
  ['no common version', { versions: { min: 3, max: 4 } }, /versions 1 to 2, not 3 to 4/],
])('a node with %s is not connected', async (_name, options, reason) => {
  await expect(nodeWith(options).connect(address)).rejects.toThrow(reason);
});
