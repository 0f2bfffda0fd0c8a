// Runs on Node.js for Windows, in a project that has installed the package.

import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import {
  appendFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { afterEach, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { brotliDecompressSync } from 'node:zlib';
import { MongoClient } from 'mongodb';
import { openFileLog } from '../../../dist/log/file-log.js';
import { createNodeDisk, createNodeRuntime } from '../../../dist/runtime/index.js';
import { writersOf } from '../../harness/five-apis/writers.mjs';
import { askToStop, cleanUp, readyLine, startProcess, startServer } from '../../harness/program.mjs';

assert.equal(process.platform, 'win32');
const LAUNCH = resolve('node_modules/orrery/dist/cli/launch.cjs');
const DAMAGE = /"level":"error"|EBUSY|EPERM|rebuil/;
afterEach(cleanUp);

async function serve(data, ...flags) {
  const { child, exited, output, ready } = startServer({ data, flags, entry: [LAUNCH] });
  return {
    ...(await ready),
    kill: () => child.kill() && exited,
    async stop(unwanted = DAMAGE) {
      askToStop(child);
      assert.equal((await exited).code, 0, output.stderr.join('\n'));
      assert.doesNotMatch(output.stderr.join('\n'), unwanted);
    },
  };
}

async function node(...argv) {
  const { exited, output } = startProcess([process.execPath, ...argv]);
  assert.equal((await exited).code, 0, output.stderr.join('\n'));
  return output.stdout.join('\n');
}

const orrery = ({ management }, ...argv) => node(LAUNCH, ...argv, '--management', management);
const query = (server, ...argv) => orrery(server, 'query', ...argv, '--json');
const filesIn = (data, ending) =>
  readdirSync(data, { recursive: true }).filter((name) => name.endsWith(ending));

async function until(check) {
  for (let polls = 0; !(await check()); polls++) {
    assert.ok(polls < 300, `never true: ${check}`);
    await sleep(200);
  }
}

/** Writes the last of `ids` through each API, and expects to read them all. */
async function useFiveApis(server, ids) {
  const writers = Object.entries(writersOf(server));
  try {
    for (const [api, writer] of writers) {
      if (ids.length === 1) await writer.create();
      await writer.write(ids.at(-1));
      assert.deepEqual((await writer.list()).sort(), ids, api);
    }
  } finally {
    await Promise.all(writers.map(([, writer]) => writer.close()));
  }
}

function databaseOf(context, { apis }) {
  const client = new MongoClient(apis.mongo);
  context.after(() => client.close());
  return client.db('m');
}

for (const [data, ...flags] of [['three regions'], ['workers', '--regions=A', '--workers=2']])
  test(`${data}: five APIs keep their writes and their store through a stop and a kill`, async () => {
    const ids = [];
    for (const end of ['stop', 'kill', 'stop']) {
      const server = await serve(data, ...flags);
      ids.push(`item${ids.length}`);
      await useFiveApis(server, ids);
      await server[end]();
    }
  });

test('the command starts a server, which locks its data and listens on ::1', async () => {
  const started = startProcess([process.execPath, LAUNCH, 'start', '--port=0', '--regions=A']);
  const line = await readyLine(started, (one) => one.startsWith('orrery ready'));
  assert.equal((await fetch(`http://[::1]:${new URL(line.split(' ')[2]).port}/ready`)).status, 200);
  await assert.rejects(serve('.orrery'), /in use|another/);
});

test('cmd.exe runs the script of npm start', async () => {
  const npm = join(dirname(process.execPath), 'node_modules/npm/bin/npm-cli.js');
  const flags = ['--prefix=node_modules/orrery', '--offline', '--no-update-notifier'];
  assert.match(await node(npm, 'start', ...flags, '--', '--help'), /--json/);
});

test('import, export, backup and restore', async () => {
  const server = await serve('shop', '--regions=A');
  writeFileSync('my orders.csv', '\ufeffid,city\r\na,Köln\r\n');
  await orrery(server, 'import', 'shop/orders', resolve('my orders.csv'));
  await orrery(server, 'export', 'shop/orders', '--to', '.\\out.jsonl');
  assert.deepEqual(JSON.parse(readFileSync('out.jsonl', 'utf8')), { id: 'a', city: 'Köln' });
  for (const _ of ['full', 'incremental']) await orrery(server, 'backup', '--to', resolve('backups'));
  await server.stop();
  await node(LAUNCH, 'restore', '--from', resolve('backups'), '--data', resolve('restored'));
  const restored = await serve('restored');
  assert.equal(await query(restored, 'shop/orders', 'SELECT VALUE c.city FROM c'), '"Köln"');
  await restored.stop();
});

for (const end of ['await db.stop()', 'process.exit()'])
  test(`start() leaves no data behind after ${end}`, async () => {
    const program = `import { start } from 'orrery';
      const db = await start({ regions: ['A'] });
      await db.reset();
      console.log(db.certificate);
      ${end};`;
    writeFileSync('main.mjs', program);
    const data = dirname(dirname(await node('main.mjs')));
    assert.match(data, /orrery/);
    await until(() => !existsSync(data));
  });

test('checkpoints, a drop and a wipe delete files that were open', async (context) => {
  const server = await serve('busy', '--regions=A,B', '--checkpoint-bytes=1000000', '--log-keep=1MB');
  const database = databaseOf(context, server);
  for (let n = 0; n < 50; n++) {
    await database.collection('quiet').insertOne({ n });
    await database
      .collection('busy')
      .replaceOne({ _id: n % 5 }, { bytes: randomBytes(7e5) }, { upsert: true });
  }
  await database.collection('busy').drop();
  for (const action of ['kill', 'wipe']) await orrery(server, 'fault', action, 'B');
  await orrery(server, 'fault', 'quiesce');
  assert.equal(await database.collection('quiet').countDocuments(), 50);
  await database.client.close();
  await server.stop(/"level":"error"|EBUSY|EPERM/);
});

test('the log replaces segments that it has been reading', async () => {
  const log = await openFileLog({
    disk: createNodeDisk(),
    runtime: createNodeRuntime(),
    directory: resolve('log'),
    segmentBytes: 64 << 10,
  });
  for (let lsn = 0; lsn < 12; lsn++) {
    await log.append(1, lsn, [Buffer.alloc(20_000)]);
    await log.append(2, lsn, [Buffer.from('kept')]);
  }
  await log.trim(1, 12);
  assert.deepEqual(await log.scrub(), []);
  await log.compact();
  assert.equal(log.retention().segments, 2);
  assert.equal((await log.read(2, log.head(2), 1 << 20)).length, 12);
  await log.close();
});

test("the previous release's stores migrate", async () => {
  const archive = readFileSync(new URL('../../../test/fixtures/b77b74bc-data.json.br', import.meta.url));
  for (const [path, content] of JSON.parse(brotliDecompressSync(archive)).files) {
    mkdirSync(dirname(join('old', path)), { recursive: true });
    writeFileSync(join('old', path), content, 'base64');
  }
  assert.notDeepEqual(filesIn('old', 'store\\CURRENT'), []);
  const server = await serve('old');
  assert.ok(Number(await query(server, 'shop/orders', 'SELECT VALUE COUNT(1) FROM c')) > 0);
  await server.stop();
  assert.deepEqual(filesIn('old', 'store\\CURRENT'), []);
});

const { SMALL_DISK } = process.env;
if (SMALL_DISK === undefined) console.log('Not run: the full disk. SMALL_DISK names a small volume to fill.');
else
  test('on a full disk reads go on, and writes resume once there is room', async (context) => {
    const server = await serve(join(SMALL_DISK, 'data'), '--regions=A');
    const items = databaseOf(context, server).collection('c');
    await items.insertOne({ _id: 1 });
    const filler = join(SMALL_DISK, 'filler');
    assert.throws(
      () => {
        for (;;) appendFileSync(filler, Buffer.alloc(4 << 20));
      },
      { code: 'ENOSPC' },
    );
    await assert.rejects(async () => {
      for (let n = 0; n < 200; n++) await items.insertOne({ bytes: randomBytes(1e6) });
    }, /disk|space/i);
    assert.deepEqual(await items.findOne({ _id: 1 }), { _id: 1 });
    rmSync(filler);
    await until(() => items.insertOne({}).catch(() => false));
    await items.db.client.close();
    await server.stop(/rebuil/);
  });
