// Damages each kind of file of a region's store, first while the server runs and then while it is down.
// `ORRERY_DAMAGE_SEED=N` damages other places, and runs every combination with `--workers` too.
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { ownServers } from './kit/own-servers.ts';
import { ServerProcess } from './kit/server-process.ts';
import { type Answer, keyHeader, SqlClient } from './kit/sql-client.ts';

const SEED = process.env.ORRERY_DAMAGE_SEED;
const DOCS = '/dbs/d/colls/c/docs';
const IDS = Array.from({ length: 60 }, (_, n) => `item${n}`);
const QUERY = {
  headers: {
    'content-type': 'application/query+json',
    'x-ms-documentdb-isquery': 'true',
    'x-ms-documentdb-query-enablecrosspartition': 'true',
    'x-ms-max-item-count': '1000',
  },
  body: { query: 'SELECT c.id, c.version FROM c WHERE c.version > 0' },
};
const own = ownServers();

let draws = 0;
const noise = (outputLength: number) =>
  createHash('shake128', { outputLength }).update(`${SEED} ${draws++}`).digest();
const below = (limit: number) => noise(4).readUInt32LE() % Math.max(1, limit);

const FILES = { run: /\.run$/, manifest: /^runs\.manifest$/ };
const HARMS = {
  overwritten(path: string) {
    const content = readFileSync(path);
    noise(1 << below(10)).copy(content, below(content.length));
    writeFileSync(path, content, { flag: 'r+' });
  },
  truncated: (path: string) => truncateSync(path, below(statSync(path).size)),
  deleted: (path: string) => rmSync(path),
};
const EVERY_DAMAGE = Object.keys(FILES).flatMap((file) => Object.keys(HARMS).map((harm) => [file, harm]));

/** Damages one file in each of region A's stores. */
function damage(file: string, harm: string) {
  const region = join(own.data, 'regions', 'A');
  const stores = readdirSync(region, { recursive: true }).filter((path) => /(^|\/)store$/.test(path));
  expect(stores).not.toEqual([]);
  for (const store of stores) {
    const names = readdirSync(join(region, store)).filter((name) => FILES[file].test(name));
    if (names.length > 0) HARMS[harm](join(region, store, names[below(names.length)]));
  }
}

async function start(flags: string[]) {
  const { server, ready } = await ServerProcess.start('--data', own.data, '--regions', 'A,B', ...flags);
  const [a, b] = ready.regions.map(({ endpoint }) => new SqlClient(endpoint));
  own.running.push(server);
  own.clients.push(a, b);
  return { server, a, b };
}

/**
 * Repeats a request to region A while that is down. Region B has to serve meanwhile. A write that was under
 * way when the region went down gets 408 in place of 503.
 */
async function served(b: SqlClient, ask: () => Promise<Answer>, isWrite = false): Promise<Answer> {
  for (;;) {
    const answer = await ask();
    const isInterrupted = isWrite && answer.status === 408 && answer.text.includes('stopped answering');
    if (answer.status !== 503 && !isInterrupted) return answer;
    expect((await b.read(DOCS, 'absent')).status, 'region B').toBe(404);
    await sleep(20);
  }
}

async function queryVersions(client: SqlClient, b: SqlClient) {
  const versions = new Map<string, number>();
  for (let headers = QUERY.headers; ;) {
    const page = await served(b, () => client.ask('POST', DOCS, { ...QUERY, headers }));
    expect(page.status, page.text.slice(0, 300)).toBe(200);
    for (const { id, version } of page.json.Documents) versions.set(id, version);
    const continuation = page.headers['x-ms-continuation'];
    if (!continuation) return versions;
    headers = { ...headers, 'x-ms-continuation': continuation };
  }
}

/** Reads, queries, upserts and deletes in region A, and compares every answer with `versions`. */
async function work({ a, b }, versions: Map<string, number>, label: string) {
  const expectQuery = async () => expect(await queryVersions(a, b), label).toEqual(versions);
  const visit = async (id: string, isWritten: boolean, isDeleted: boolean) => {
    const { status, json } = await served(b, () => a.read(DOCS, id));
    const version = versions.get(id);
    expect([status, json.version], `${label}: ${id}`).toEqual([version ? 200 : 404, version]);
    if (!isWritten) return;
    const headers = { ...keyHeader(id), 'x-ms-documentdb-is-upsert': 'true' };
    const body = { id, pk: id, version: (version ?? 0) + 1, filler: id.repeat(300) };
    const write = () =>
      isDeleted ? a.ask('DELETE', `${DOCS}/${id}`, { headers }) : a.ask('POST', DOCS, { headers, body });
    const written = await served(b, write, true);
    // An interrupted write may have taken effect.
    expect(isDeleted ? [204, 404] : [200, 201], `${label}: ${written.text}`).toContain(written.status);
    if (isDeleted) versions.delete(id);
    else versions.set(id, body.version);
  };
  await expectQuery();
  await Promise.all(IDS.map((id) => visit(id, below(2) === 0, below(5) === 0)));
  await expectQuery();
}

test.each([
  ['one process', [], EVERY_DAMAGE],
  ['workers', ['--workers', '2'], SEED ? EVERY_DAMAGE : [['run', 'overwritten']]],
])(
  'with %s, damage to any file of a store gives right answers or none',
  async (_, flags, damages) => {
    const versions = new Map<string, number>();
    let running = await start(flags);
    await running.a.makeContainer('d', 'c', 20_000);
    await expect.poll(async () => (await running.b.ask('GET', DOCS)).status).toBe(200);
    await work(running, versions, 'no damage');
    await running.server.stop();
    running = await start(flags);
    for (const [file, harm] of damages) {
      damage(file, harm);
      await work(running, versions, `${file} ${harm} while running`);
      expect((await running.server.stop()).code, running.server.stderr).toBe(0);
      damage(file, harm);
      running = await start(flags);
      await work(running, versions, `${file} ${harm} while down`);
    }
    expect(own.running.map(({ stderr }) => stderr).join('')).toContain('Rebuilding');
    await expect.poll(() => queryVersions(running.b, running.b)).toEqual(versions);
  },
  240_000,
);
