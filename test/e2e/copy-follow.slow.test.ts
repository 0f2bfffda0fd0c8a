import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { freePort } from '../kit/ports.mjs';
import { Account, connectionTo, orrery, startCopy } from './kit/copy-accounts.ts';
import { manage, pause } from './kit/server-process.ts';
import { keyHeader } from './kit/sql-client.ts';

const DOCS = '/dbs/shop/colls/orders/docs';
const WAIT = { timeout: 60_000, interval: 200 };

async function startAccounts(...targetFlags) {
  const folder = await mkdtemp(join(tmpdir(), 'orrery-follow-'));
  const source = new Account(folder, 'source', '--apis', 'sql', '--regions', 'One');
  const target = new Account(folder, 'target', '--apis', 'sql', ...targetFlags);
  onTestFinished(async () => {
    await Promise.all([source.stop(), target.stop()]);
    await rm(folder, { recursive: true });
  });
  // While a server is down, any other test could get a port that the system had chosen for it.
  await Promise.all([source.start(`${await freePort(10)}`), target.start(`${await freePort(10)}`)]);
  await source.client.makeContainer('shop', 'orders', 4000);
  return { source, target, state: join(folder, 'state.json') };
}

/** Three writers that add items and overwrite a few, through outages, until the returned function is called. */
function startWriters(source) {
  let isStopped = false;
  let count = 0;
  const write = async () => {
    while (!isStopped) {
      const n = count++;
      const id = n % 2 === 0 ? `hot${n % 10}` : `new${n}`;
      const headers = { ...keyHeader(id), 'x-ms-documentdb-is-upsert': 'true' };
      await source.ask('POST', DOCS, { id, pk: id, n }, headers).catch(() => undefined);
      await pause(40);
    }
  };
  const done = Promise.all([write(), write(), write()]);
  const stop = () => {
    isStopped = true;
    return done;
  };
  onTestFinished(stop);
  return stop;
}

/** Waits until an item written now is in the target. */
async function expectFlow({ source, target }, run, id, docs = DOCS) {
  await expect.poll(async () => (await source.client.create(docs, id)).status, WAIT).toBeOneOf([201, 409]);
  const outcome = async () => ((await target.client.read(docs, id)).status === 200 ? 'copied' : run.stderr);
  await expect.poll(outcome, WAIT).toBe('copied');
}

async function reshape(account, verb) {
  const { status, json } = await manage(account.ready, 'POST', `/${verb}`, { container: 'shop/orders' });
  expect(status, JSON.stringify(json)).toBeLessThan(300);
}

async function expectEqualItems({ source, target }) {
  const original = await source.items('shop/orders');
  expect(original.length).toBeGreaterThan(10);
  await expect.poll(() => target.items('shop/orders'), WAIT).toEqual(original);
}

test('--follow keeps up with writers through splits, merges, restarts and its own kill -9', async () => {
  const accounts = await startAccounts('--regions', 'One');
  const { source, target, state } = accounts;
  const flags = ['--from', source.connection, '--to', target.connection, '--state', state];
  const stopWriters = startWriters(source);
  // Without --follow a copy ends, although the writers go on.
  expect((await orrery('copy', flags)).code).toBe(0);
  let run = startCopy(...flags, '--follow', '--json');
  await expectFlow(accounts, run, 'start');
  for (const verb of ['split', 'merge']) {
    await Promise.all([reshape(source, verb), reshape(target, verb)]);
    await expectFlow(accounts, run, verb);
  }
  for (const [side, account] of Object.entries({ source, target })) {
    await account.server.stop('SIGKILL');
    await expect.poll(() => run.stderr, WAIT).toContain(`waiting for the ${side}`);
    await account.start();
    await expectFlow(accounts, run, side);
  }
  await run.stop('SIGKILL');
  await reshape(source, 'split');
  run = startCopy(...flags, '--follow', '--json');
  await stopWriters();
  await expectEqualItems(accounts);

  await source.ask('DELETE', `${DOCS}/start`, undefined, keyHeader('start'));
  await source.client.makeContainer('later', 'notes');
  await expectFlow(accounts, run, 'first', '/dbs/later/colls/notes/docs');
  await source.ask('DELETE', '/dbs/later');
  await expect.poll(() => run.stderr, WAIT).toContain('later/notes was deleted in the source');
  await expectFlow(accounts, run, 'last');
  expect((await target.client.read(DOCS, 'start')).status).toBe(200);
  expect(await target.items('later/notes')).toHaveLength(1);
  expect(run.stderr).toContain('shop/orders: deletes are not copied');
  // This run has resumed the killed one, without the deletes in between.
  expect(await run.stop()).toEqual({ code: 1, signal: null });
  expect(run.stdout).toContain('"event":"caught-up"');
}, 240_000);

test("--follow finds the target's write region, also after a failover", async () => {
  const accounts = await startAccounts('--regions', 'One,Two,Three', '--write', 'single');
  const { source, target, state } = accounts;
  const stopWriters = startWriters(source);
  const readRegion = connectionTo(target.ready.regions[2].endpoint);
  const run = startCopy(
    'shop',
    '--from',
    source.connection,
    '--to',
    readRegion,
    '--state',
    state,
    '--follow',
  );
  await expectFlow(accounts, run, 'before');
  expect((await orrery('failover', ['Two', '--management', target.ready.management])).code).toBe(0);
  await expectFlow(accounts, run, 'after');
  await stopWriters();
  await expectEqualItems(accounts);
}, 120_000);
