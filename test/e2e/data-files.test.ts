import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Account, orrery } from './kit/copy-accounts.ts';

const folder = await mkdtemp(join(tmpdir(), 'orrery-files-'));
const account = new Account(folder, 'data', '--regions', 'One', '--seed', join(folder, 'seed'));
const run = (command, ...words) => orrery(command, [...words, '--endpoint', account.ready.endpoint]);

async function save(name, content) {
  const path = join(folder, name);
  await mkdir(dirname(path), { recursive: true });
  await writeFile(path, content);
  return path;
}

beforeAll(async () => {
  await save('seed/shop/orders.csv', 'id,customer\n1,ann\n1,bo\n');
  await save('seed/shop/orders.jsonl', '{"id":"2"}\n{"id":"1"}\n');
  await save('seed/shop/products', '[{"id":"1"}]');
  await save('seed/stock.txt', 'id\n1\n');
  await save('seed/shop/people.container.json', '{"partitionKey":"/ID"}');
  await save('seed/shop/people.csv', 'ID,name\n1,a\n');
  await save(
    'seed/long.json',
    '{"databases":[{"id":"d","containers":[{"id":"c","items":[{"id":1,"t":9007199254740993}]}]}]}',
  );
  await account.start();
});

afterAll(async () => {
  await account.stop();
  await rm(folder, { recursive: true });
});

test('a seed names the rows and files that it skips, and keeps keys and digits', async () => {
  const { stderr } = account.server;
  for (const place of ['orders.csv, line 3', 'orders.jsonl, line 2'])
    expect(stderr).toContain(`${place} has the id and partition key of an earlier row, and is skipped`);
  for (const name of ['products', 'stock.txt']) expect(stderr).toMatch(new RegExp(`skips \\S+${name};`));
  expect(await account.items('shop/people')).toEqual(['{"id":"1","ID":"1","name":"a"}']);
  expect(await account.items('d/c')).toEqual(['{"id":"1","t":9007199254740993}']);
});

test('an indented file is exported in every format, with the partition key to import it with', async () => {
  const items = ['{"id":"1","pk":"a","n":2}', '{"id":"1","pk":"b","n":3}'];
  const file = await save('indented.json', JSON.stringify(JSON.parse(`[${items}]`), null, 2));
  expect((await run('import', 'files/keyed', file, '--partition-key', '/pk')).code).toBe(0);
  expect(await account.items('files/keyed')).toEqual(items);
  const csv = join(folder, 'keyed.csv');
  expect((await run('export', 'files/keyed', '--to', csv)).stderr).toContain('--partition-key /pk');
  expect(await readFile(csv, 'utf8')).toContain('id,pk,n\r\n"1",');
  expect(await run('import', 'files/unkeyed', csv)).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/line 3: it has the id and partition key \(\/id\) of an .*--partition-key/),
  });
  expect(await account.items('files/unkeyed')).toEqual([items[0]]);
  expect((await run('import', 'files/unkeyed', csv, '--last-wins')).code).toBe(0);
  expect(await account.items('files/unkeyed')).toEqual([items[1]]);
});

test('the partition key follows a column that becomes the id, also in a second import', async () => {
  const file = await save('upper.csv', 'ID,name\n1,a\n');
  const first = await run('import', 'files/upper', file, '--partition-key', '/ID');
  expect(first.stderr).toBe('orrery: created files/upper with the partition key /id\n');
  expect(await run('import', 'files/upper', file, '--partition-key', '/ID')).toMatchObject({
    code: 0,
    stderr: '',
  });
});
