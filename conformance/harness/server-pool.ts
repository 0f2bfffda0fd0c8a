/**
 * Servers that test files share, for each set of flags. A file has its server to itself for as long as it holds a
 * connection to the pool. The pool then heals the server's faults and deletes its databases for the next file.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { createInterface } from 'node:readline';
import type { TestProject } from 'vitest/node';
import { FaultClient } from './fault-client.ts';
import { ServerProcess } from './server-process.ts';
import { send, sendTo } from './wire.ts';

/** The nodes of an idle cluster renew leases and follow logs, which takes CPU from the running tests. */
const IDLE_CLUSTER_MS = 10_000;

async function firstLine(socket: Socket): Promise<string> {
  const [line] = await once(createInterface(socket), 'line');
  return line;
}

async function emptied(server: ServerProcess): Promise<ServerProcess> {
  const faults = new FaultClient(server.management);
  await faults.quiesce();
  for (const { id } of (await sendTo(server.endpoint, 'GET /dbs')).json.Databases) {
    const target = `/dbs/${encodeURIComponent(id)}`;
    const request = { method: 'DELETE', target, resourceType: 'dbs', resourceLink: `dbs/${id}` };
    const { status, text } = await send(server.endpoint, request);
    assert.equal(status, 204, `the pool cannot delete the database ${id} of an earlier file: ${text}`);
  }
  await faults.quiesce();
  return server;
}

/** Vitest's global set-up. */
export async function setup(project: TestProject) {
  const started = new Set<ServerProcess>();
  const unused = new Map<string, ServerProcess[]>();
  const timers = new Map<ServerProcess, NodeJS.Timeout>();
  const disposals: Promise<unknown>[] = [];

  function takeBack(server: ServerProcess, servers: ServerProcess[]): void {
    servers.push(server);
    const retire = () => {
      servers.splice(servers.indexOf(server), 1);
      started.delete(server);
      disposals.push(server.dispose());
    };
    if (process.env.TEST_CLUSTER_LOG !== undefined) timers.set(server, setTimeout(retire, IDLE_CLUSTER_MS));
  }

  async function lend(socket: Socket): Promise<void> {
    const flags = await firstLine(socket);
    const servers = unused.get(flags) ?? [];
    unused.set(flags, servers);
    const used = servers.pop();
    clearTimeout(timers.get(used));
    const server = await (used ? emptied(used) : ServerProcess.start({ flags: JSON.parse(flags) }));
    started.add(server);
    socket.once('end', () => takeBack(server, servers));
    const { endpoint, management, regions, apis } = server;
    socket.write(`${JSON.stringify({ endpoint, management, regions, apis })}\n`);
  }

  const pool = createServer((socket) => {
    lend(socket).catch((error) => socket.end(`${JSON.stringify({ error: error.stack })}\n`));
  });
  await once(pool.listen(0, '127.0.0.1'), 'listening');
  project.provide('serverPool', pool.address().port);
  return async () => {
    pool.close();
    for (const timer of timers.values()) clearTimeout(timer);
    await Promise.all([...disposals, ...[...started].map((server) => server.dispose())]);
  };
}

/** The addresses of a server from the pool at `port`. `dispose` gives the server back. */
export async function borrowServer(port: number, flags: readonly string[]) {
  const socket = connect(port, '127.0.0.1');
  socket.write(`${JSON.stringify(flags)}\n`);
  const { error, ...addresses } = JSON.parse(await firstLine(socket));
  if (error !== undefined) throw new Error(error);
  return { ...addresses, dispose: () => once(socket.end(), 'close') };
}
