/** Where deploy/haproxy.cfg leads the global name. The nodes are stand-ins that answer with their region. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { expect, onTestFinished, test, vi } from 'vitest';

const HOSTS = { 'us-1': '127.0.1.1', 'us-2': '127.0.1.2', 'eu-1': '127.0.2.1', 'eu-2': '127.0.2.2' };
const PORT = 8_081;
const PATIENCE = { timeout: 20_000, interval: 50 };
/** HAProxy has acted on a node's state when the node has had this many checks since. */
const CHECKS = 4;

async function startNode(name: string) {
  const node = { isWritable: true, checks: 0 };
  const server = createServer({ keepAliveTimeout: 0 }, ({ url }, response) => {
    if (url === '/writable') node.checks++;
    response.statusCode = url === '/writable' && !node.isWritable ? 503 : 200;
    response.end(name.slice(0, 2));
  });
  onTestFinished(() => server.close().closeAllConnections());
  await once(server.listen(PORT, HOSTS[name]), 'listening');
  return node;
}

async function startBalancer() {
  const folder = mkdtempSync(`${tmpdir()}/orrery-haproxy-`);
  const settings = readFileSync(new URL('../../deploy/haproxy.cfg', import.meta.url), 'utf8')
    .replace(/^ {4}(user|group) .*\n/gm, '')
    .replace(/bind :443.*/, `bind 127.0.0.1:${PORT}`)
    .replace(/(\w+-\d)\.internal/g, (_all, name) => HOSTS[name]);
  writeFileSync(`${folder}/haproxy.cfg`, settings);
  const [us1, us2, eu1, eu2] = await Promise.all(Object.keys(HOSTS).map(startNode));
  const nodes = { us: [us1, us2], eu: [eu1, eu2] };
  const env = { ...process.env, ORRERY_NAME: 'global' };
  const child = spawn('/usr/sbin/haproxy', ['-W', '-db', '-f', `${folder}/haproxy.cfg`], { env });
  const exited = once(child, 'exit');
  onTestFinished(async () => {
    child.kill();
    await exited;
    rmSync(folder, { recursive: true });
  });
  const awaitChecks = async () => {
    const all = Object.values(nodes).flat();
    for (const node of all) node.checks = 0;
    await vi.waitUntil(() => all.every(({ checks }) => checks >= CHECKS), PATIENCE);
  };
  await awaitChecks();
  return {
    setWritable(region: string, isWritable: boolean) {
      for (const node of nodes[region]) node.isWritable = isWritable;
      return awaitChecks();
    },
    reload() {
      child.kill('SIGUSR2');
      return awaitChecks();
    },
  };
}

/** `ask` gives the region that answers, or `closed`. */
function dial() {
  const socket = connect(PORT, '127.0.0.1').on('error', () => undefined);
  const closed = new Promise((resolve) => socket.once('close', () => resolve('closed')));
  onTestFinished(() => void socket.destroy());
  const answer = () => new Promise((resolve) => socket.once('data', (data) => resolve(`${data}`.slice(-2))));
  return {
    ask() {
      socket.write('GET / HTTP/1.1\r\nhost: db\r\n\r\n');
      return Promise.race([answer(), closed]);
    },
    close: () => socket.destroy(),
  };
}

test('the name stays with the second region when the first returns, also through a reload', async () => {
  const { setWritable, reload } = await startBalancer();
  const draining = dial();
  expect(await draining.ask()).toBe('us');
  await setWritable('us', false);
  const moved = dial();
  expect([await draining.ask(), await moved.ask()]).toEqual(['us', 'eu']);
  draining.close();
  await setWritable('us', true);
  expect([await moved.ask(), await dial().ask()]).toEqual(['eu', 'eu']);
  await reload();
  expect([await moved.ask(), await dial().ask()]).toEqual(['eu', 'eu']);
  await setWritable('eu', false);
  expect(await dial().ask()).toBe('us');
});

test('a region that returns loses its connections only if the name has left it', async () => {
  const { setWritable } = await startBalancer();
  const stray = dial();
  expect(await stray.ask()).toBe('us');
  await setWritable('us', false);
  await setWritable('us', true);
  expect(await stray.ask()).toBe('us');

  await setWritable('us', false);
  const moved = dial();
  expect(await moved.ask()).toBe('eu');
  await setWritable('us', true);
  expect([await stray.ask(), await moved.ask()]).toEqual(['closed', 'eu']);

  await setWritable('eu', false);
  const back = dial();
  expect(await back.ask()).toBe('us');
  await setWritable('eu', true);
  expect([await moved.ask(), await back.ask()]).toEqual(['closed', 'us']);
});

test('while no region takes writes, a ready node serves until one does', async () => {
  const { setWritable } = await startBalancer();
  await setWritable('us', false);
  await setWritable('eu', false);
  const reader = dial();
  expect(await reader.ask()).toBe('us');
  await setWritable('eu', true);
  expect([await reader.ask(), await dial().ask()]).toEqual(['closed', 'eu']);
});
