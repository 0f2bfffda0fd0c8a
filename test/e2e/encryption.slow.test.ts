import { randomBytes } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { expect, onTestFinished, test, vi } from 'vitest';
import { S3Mock } from '../kit/s3-mock.ts';
import { ownServers } from './kit/own-servers.ts';
import { eventually, orrery, startTrimming } from './kit/storage-server.ts';

const own = ownServers();
const SECRET = 'readable-item-text';
const [OLD, NEW] = [1, 2].map(() => randomBytes(32).toString('base64'));
const headers = { 'x-ms-documentdb-partitionkey': '["p"]' };

function keyFlag(name: string, ...keys: string[]): string {
  writeFileSync(`${own.data}/${name}`, `${keys.join('\n')}\n`);
  return `--encryption-key-file=${own.data}/${name}`;
}

async function expectExit(code: number, ...argv: string[]): Promise<string> {
  const run = orrery(...argv);
  expect(await run.done, run.output).toBe(code);
  return run.output;
}

async function put(client, from: number, to: number): Promise<void> {
  for (let id = from; id < to; id++) {
    const body = { id: `${id}`, pk: 'p', text: SECRET.repeat(200) };
    expect((await client.ask('POST', '/dbs/d/colls/c/docs', { headers, body })).status).toBe(201);
  }
}

async function folder() {
  const to = `${own.data}/backup`;
  const files = () => readdirSync(to).filter((name) => statSync(`${to}/${name}`).isFile());
  return { to, stored: () => Buffer.concat(files().map((name) => readFileSync(`${to}/${name}`))) };
}

async function bucket() {
  const mock = await S3Mock.start();
  for (const [name, value] of Object.entries(mock.env)) vi.stubEnv(name, value);
  onTestFinished(() => void vi.unstubAllEnvs());
  const stored = () => Buffer.concat(mock.keys().map((key) => mock.objects.get(key).bytes));
  return { to: `s3://${mock.location('').bucket}/backup`, stored };
}

test.each([folder, bucket].map((open) => [open.name, open]))(
  'a backup in a %s is unreadable, refuses other keys, and restores after a rotation',
  async (_name, open) => {
    const { to, stored } = await open();
    const flag = keyFlag('keys', OLD);
    const { ready, client } = await startTrimming(own, `${own.data}/live`, '--regions=A', flag);
    const backup = ['backup', `--to=${to}`, `--management=${ready.management}`];
    const restore = ['restore', `--from=${to}`, `--data=${own.data}/new`];
    await client.makeContainer('d', 'c');
    await put(client, 0, 20);
    expect(await expectExit(1, ...backup)).toContain('back up with --encryption-key-file');

    const run = orrery(...backup, flag, '--continuous');
    const keyIds = () => [...new Set(run.output.match(/(?<=needs the key )\w+/g))];
    await eventually(() => expect(keyIds()).toHaveLength(1));
    keyFlag('keys', NEW, OLD);
    await eventually(() => expect(keyIds()).toHaveLength(2));
    await put(client, 20, 30);
    run.child.kill('SIGTERM');
    expect(await run.done, run.output).toBe(0);
    const before = stored();
    // The first 20 items may have come in a compressed checkpoint. The last ten came in the log.
    expect(before.length).toBeGreaterThan(10 * 200 * SECRET.length);
    expect(before.includes(SECRET)).toBe(false);

    const refusal = `the backup is encrypted with the key ${keyIds()[1]}, but --encryption-key-file`;
    expect(await expectExit(1, ...backup, keyFlag('old', OLD))).toContain(
      `${refusal} has only ${keyIds()[0]}`,
    );
    expect(await expectExit(1, ...restore)).toContain(`${refusal} is not given`);
    expect([stored().equals(before), existsSync(`${own.data}/new`)]).toEqual([true, false]);

    expect(await expectExit(0, ...restore, keyFlag('only-new', NEW))).not.toContain('orrery:');
    const restored = await startTrimming(own, `${own.data}/new`);
    const { text } = await restored.client.ask('GET', '/dbs/d/colls/c/docs');
    expect(JSON.parse(text).Documents.filter((item) => item.text === SECRET.repeat(200))).toHaveLength(30);
  },
  120_000,
);

test('a plain backup restores with a key and is not continued with one; a bad file is not quoted', async () => {
  const { to } = await folder();
  const { ready } = await startTrimming(own, `${own.data}/live`, '--regions=A');
  const backup = ['backup', `--to=${to}`, `--management=${ready.management}`];
  const flag = keyFlag('keys', OLD);
  await expectExit(0, ...backup);
  expect(await expectExit(1, ...backup, flag)).toContain('is not encrypted');
  expect(await expectExit(0, 'restore', `--from=${to}`, `--data=${own.data}/new`, flag)).toContain(
    'no key has',
  );
  const output = await expectExit(1, 'start', '--ephemeral', '--port=0', keyFlag('bad', OLD, NEW.slice(4)));
  expect(output).toContain('has no key of 32 bytes in base64 on line 2');
  expect(output).not.toContain(NEW.slice(4));
}, 120_000);
