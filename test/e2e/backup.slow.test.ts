import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  watch,
  writeFileSync,
} from 'node:fs';
import { expect, test } from 'vitest';
import { restoreFromFolder } from '../../src/backup/index.ts';
import { loggerOf } from '../../src/base/index.ts';
import { readOptions } from '../../src/config/index.ts';
import { startServer } from '../../src/server/index.ts';
import { SeededRandom } from '../simulation/environment/seeded-random.ts';
import { ownServers } from './kit/own-servers.ts';
import { manage, pause } from './kit/server-process.ts';
import { SqlClient } from './kit/sql-client.ts';
import { eventually, orrery, readFeed, startTrimming, Writer } from './kit/storage-server.ts';

const own = ownServers();
const TIMEOUT_MS = 400_000;

/** Opens a data directory in this process, which is much cheaper than starting another. */
async function withServer(data: string, flags: string[], use) {
  const read = readOptions(['--data', data, '--port', '0', ...flags], {});
  if (read.kind === 'problems') throw new Error(String(read.problems));
  const server = await startServer(read.options, { logger: loggerOf(() => undefined) });
  const client = new SqlClient(server.endpoint);
  try {
    return await use(client, server);
  } finally {
    client.close();
    await server.close();
  }
}

const valuesIn = (data: string) =>
  withServer(data, ['--apis', 'sql'], async (client) => (await readFeed(client)).values);

async function expectExit(code: number, ...argv: string[]) {
  const run = orrery(...argv);
  expect(await run.done, run.output).toBe(code);
  return run.output;
}

test(
  'restores to 20 random moments equal what was recorded then',
  async () => {
    const from = `${own.data}/backup`;
    const { ready, client, server } = await startTrimming(own, `${own.data}/live`, '--regions', 'A');
    const backUp = async () => {
      const run = orrery('backup', '--to', from, '--continuous', '--management', ready.management);
      await eventually(() => expect(run.output).toContain('covers'));
      return run;
    };
    await client.makeContainer('d', 'c');
    const [writer, random] = [new Writer(), new SeededRandom(1)];
    const moments = new Map<string, Map<string, number>>();
    let backup: ReturnType<typeof orrery> | undefined;
    for (let step = 0; step < 20; step++) {
      await writer.churn(client, step === 0 ? 2 : random.integer(1, 20));
      await pause(5);
      moments.set(new Date().toISOString(), new Map(writer.values));
      await pause(150);
      // The first moment lies before the first backup.
      if (step === 0 || step === 9) backup = await backUp();
      if (step === 6) backup?.child.kill('SIGKILL');
      if (step === 12) await manage(ready, 'POST', '/split', { container: 'd/c' });
    }
    await client.ask('DELETE', '/dbs/d');
    const deletedMs = Date.now();
    backup?.child.kill('SIGKILL');
    await backup?.done;
    const { until } = JSON.parse(
      (await expectExit(0, 'backup', '--to', from, '--json', '--management', ready.management)).match(
        /.*"backup".*/,
      )?.[0] ?? '',
    );
    expect(Date.parse(until)).toBeGreaterThan(deletedMs);
    await server.stop('SIGKILL');
    for (const [at, values] of moments) {
      const data = `${own.data}/${Date.parse(at)}`;
      const plan = await restoreFromFolder({ from, data, atMs: Date.parse(at), onProgress: () => undefined });
      expect(plan.warnings).toEqual([]);
      cpSync(`${own.data}/live/tls`, `${data}/tls`, { recursive: true });
      expect(await valuesIn(data), at).toEqual(values);
    }
  },
  TIMEOUT_MS,
);

test(
  'a trimmed Strong account is restored whole; damage is named and nothing is overwritten',
  async () => {
    const [live, from, data] = [`${own.data}/live`, `${own.data}/backup`, `${own.data}/new`];
    const flags = [
      '--regions',
      'A,B',
      '--write',
      'single',
      '--consistency',
      'Strong',
      '--isolation',
      'process',
    ];
    const { ready, client, server, trimmed } = await startTrimming(own, live, ...flags);
    await client.makeContainer('d', 'c');
    await client.ask('POST', '/dbs/d/colls/c/udfs', {
      body: { id: 'one', body: 'function () { return 1; }' },
    });
    const writer = new Writer();
    await eventually(async () => {
      await writer.churn(client);
      expect(await trimmed()).toBeGreaterThan(0);
    });
    const backup = ['backup', '--to', from, '--management', ready.management];
    expect(await expectExit(1, ...backup, '--key', 'b3RoZXI=')).toContain("needs the account's key");
    // The log may be trimmed to its end. A running backup holds it, so later writes are copied as entries.
    const continuous = orrery(...backup, '--continuous');
    await eventually(() => expect(continuous.output).toContain('covers'));
    await writer.churn(client);
    continuous.child.kill('SIGTERM');
    expect(await continuous.done, continuous.output).toBe(0);
    await server.stop();

    const restore = ['restore', '--from', from, '--data'];
    expect(await expectExit(1, ...restore, live)).toContain('never overwrites');
    expect(await expectExit(1, ...restore, data, '--at', '2021-01-01T00:00:00Z')).toContain('it covers');
    expect(await expectExit(2, ...restore, data, '--at', '2027-02-30T00:00:00Z')).toContain('--at must be');
    mkdirSync(data);
    const killed = orrery(...restore, data);
    const watcher = watch(data, (_, name) => name === 'regions' && killed.child.kill('SIGKILL'));
    await killed.done.finally(() => watcher.close());
    if (existsSync(`${data}/unfinished-orrery-restore`)) {
      expect(await expectExit(1, 'start', '--port', '0', '--data', data)).toContain('has not finished');
      await expectExit(0, ...restore, data);
    }
    const restored = await startTrimming(own, data);
    expect((await restored.client.ask('GET', '/dbs/d/colls/c/udfs/one')).status).toBe(200);
    await writer.put(restored.client, 'after');
    expect((await readFeed(restored.connect(restored.ready.regions[1]?.endpoint ?? ''))).values).toEqual(
      writer.values,
    );

    const [checkpoints, [entries]] = ['.checkpoint', '.entries'].map((end) =>
      readdirSync(from).filter((name) => name.endsWith(end)),
    );
    for (const name of checkpoints) rmSync(`${from}/${name}`);
    writeFileSync(`${from}/${entries}`, readFileSync(`${from}/${entries}`).fill('!', 20, 24));
    const refusal = await expectExit(1, ...restore, `${own.data}/never`);
    expect(refusal).toContain(`${checkpoints[0]} is missing`);
    expect(refusal).toContain(`${entries} is damaged`);
    expect(existsSync(`${own.data}/never`)).toBe(false);
  },
  TIMEOUT_MS,
);

function statementsOf(client: SqlClient) {
  const run = async (api: string, database: string, text: string) => {
    const answer = await client.ask('POST', `/_statements/${api}`, {
      body: { database, container: '', text },
    });
    if (answer.status !== 200) throw new Error(answer.text);
    return answer.json.rows;
  };
  return {
    mongo: (command: object) => run('mongo', 'm', JSON.stringify(command)),
    cql: (text: string) => run('cassandra', '', text),
  };
}

test(
  'MongoDB and Cassandra keep their types, unique indexes and cell timestamps through a restore',
  async () => {
    const [live, from, data] = [`${own.data}/live`, `${own.data}/backup`, `${own.data}/new`];
    const flags = ['--regions', 'A', '--checkpoint-bytes', '16384'];
    const readAll = ({ mongo, cql }) =>
      Promise.all([
        mongo({ find: 'c', sort: { _id: 1 } }),
        mongo({ listIndexes: 'c' }),
        cql('SELECT id, v, WRITETIME(v) FROM k.t'),
      ]);
    const recorded = await withServer(live, flags, async (client, { management }) => {
      const { mongo, cql } = statementsOf(client);
      await mongo({ createIndexes: 'c', indexes: [{ name: 'u', key: { u: 1 }, unique: true }] });
      await mongo({
        insert: 'c',
        documents: [{ _id: 1, u: 'early', n: { $numberDecimal: '1.10' } }, { _id: 2 }],
      });
      await cql("CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}");
      await cql('CREATE TABLE k.t (id int PRIMARY KEY, v text)');
      await cql("INSERT INTO k.t (id, v) VALUES (1, 'kept') USING TIMESTAMP 20");
      await cql('DELETE FROM k.t USING TIMESTAMP 20 WHERE id = 2');
      let round = 0;
      await eventually(async () => {
        const text = String(round++).padEnd(4000, 'x');
        await mongo({ update: 'c', updates: [{ q: { _id: 2 }, u: { text } }] });
        await cql(`INSERT INTO k.t (id, v) VALUES (3, '${text}')`);
        expect(round).toBeGreaterThan(40);
        expect(readdirSync(`${live}/regions/A/checkpoints`).length).toBeGreaterThan(3);
      });
      await mongo({ insert: 'c', documents: [{ _id: 3, u: 'late' }] });
      await cql("INSERT INTO k.t (id, v) VALUES (4, 'kept') USING TIMESTAMP 20");
      await expectExit(0, 'backup', '--to', from, '--management', management);
      return readAll({ mongo, cql });
    });
    const plan = await restoreFromFolder({ from, data, onProgress: () => undefined });
    expect(plan.partitions.some(({ checkpoint }) => checkpoint)).toBe(true);
    await withServer(data, flags, async (client) => {
      const { mongo, cql } = statementsOf(client);
      for (const u of ['early', 'late'])
        await expect(mongo({ insert: 'c', documents: [{ u }] })).rejects.toThrow(/E11000/);
      for (const id of [1, 2, 4])
        await cql(`INSERT INTO k.t (id, v) VALUES (${id}, 'older') USING TIMESTAMP 10`);
      expect(await readAll({ mongo, cql })).toEqual(recorded);
    });
  },
  TIMEOUT_MS,
);
