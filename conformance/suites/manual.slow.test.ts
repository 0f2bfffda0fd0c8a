/** Runs the programs of the pages that guide.slow.test.ts lists as pending. */
import { exec } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { mkdir, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { makeDataFolder, ServerProcess } from '../harness/server-process.ts';

const pathOf = (relative) => fileURLToPath(new URL(relative, import.meta.url));

function blocksOf(page) {
  const text = readFileSync(pathOf(`../../${page}`), 'utf8');
  return [...text.matchAll(/^```(\w+)\n(.*?)^```$/gms)].map(([, language, code]) => ({ language, code }));
}

/** A reader's folder, with the clients installed. */
async function openReader() {
  const cwd = await makeDataFolder();
  await symlink(pathOf('../node_modules'), join(cwd, 'node_modules'));
  let server: ServerProcess;
  onTestFinished(() => server.kill());
  const withPorts = (code) => {
    const { endpoint, management, regions, apis } = server;
    const urls = {
      8081: endpoint,
      8082: regions[0].endpoint,
      8083: regions[1]?.endpoint,
      8090: management,
      8901: apis.gremlin,
      10255: apis.mongo,
      10350: `cql://${apis.cassandra.contactPoint}`,
    };
    return code.replace(/(?:localhost|127\.0\.0\.1):(\d+)/g, (_, port) => new URL(urls[port]).host);
  };
  return {
    async start(flags, data = 'data') {
      await server?.stop();
      server = await ServerProcess.start({ flags, data: join(cwd, data) });
    },
    save: (name, code) => writeFile(join(cwd, name), withPorts(code)),
    async run(line) {
      const env = { ...process.env, NO_COLOR: '1', ORRERY_MANAGEMENT: server.management };
      const command = line.replace(/^orrery /, `node "${pathOf('../../dist/cli/launch.cjs')}" `);
      return (await promisify(exec)(command, { cwd, env, timeout: 120_000 })).stdout;
    },
  };
}

test('the examples that open the pages of the APIs, and the page on scripts, run', async () => {
  const reader = await openReader();
  await reader.start(['--regions', 'West US']);
  const run = (blocks) =>
    reader
      .save('main.mjs', blocks.map(({ code }) => code).join('\n'))
      .then(() => reader.run('node main.mjs'));
  const inLanguage = (page, wanted) => blocksOf(page).filter(({ language }) => language === wanted);
  for (const [page, expected] of [
    ['docs/apis/mongo.md', "customer: 'Ada'"],
    ['docs/apis/cassandra.md', 'total: 9.5'],
    ['docs/apis/gremlin.md', 'ada'],
    ['docs/apis/table.md', "rowKey: 'mars'"],
  ])
    expect(await run(inLanguage(page, 'js').slice(0, 1)), page).toContain(expected);
  const examplesOf = (...pages) => pages.map((page) => inLanguage(`docs/apis/${page}.md`, 'js')[0]);
  expect(await run(examplesOf('nosql', 'search'))).toBe("15 [ 201, 200 ]\n[ { text: 'Red bicycles' } ]\n");
  // These examples use the client of the first program, so they go before its last line.
  const [opening, closing] = examplesOf('mongo')[0].code.split(/(?=await client\.close)/);
  const further = examplesOf(
    'mongo-collections',
    'mongo-indexes',
    'mongo-change-streams',
    'mongo-diagnostics',
  );
  expect(await run([{ code: opening }, ...further, { code: closing }])).toContain(
    '\n1\ninsert\nstore.orders\n',
  );
  expect(await run(inLanguage('docs/apis/scripts.md', 'js'))).toBe(
    inLanguage('docs/apis/scripts.md', 'text')
      .map(({ code }) => code)
      .join(''),
  );
});

test('the suite on the page about testing passes', async () => {
  const cwd = await makeDataFolder();
  await mkdir(join(cwd, 'node_modules'));
  await symlink(pathOf('../node_modules/@azure'), join(cwd, 'node_modules/@azure'));
  await symlink(pathOf('../..'), join(cwd, 'node_modules/orrery'));
  const [seed, suite] = blocksOf('docs/start/testing.md');
  await writeFile(join(cwd, 'seed.json'), seed.code);
  await writeFile(join(cwd, 'shop.test.mjs'), suite.code);
  const { stdout } = await promisify(exec)('node --test shop.test.mjs', { cwd, timeout: 60_000 });
  expect(stdout).toContain('pass 2');
});

test('the programs for a default start do what their pages say', async () => {
  const reader = await openReader();
  const page = readFileSync(pathOf('../../docs/start/clients.md'), 'utf8');
  const [, code, printed] = /## A first program in JavaScript.*?```js\n(.*?)```.*?It prints `(.*?)`/s.exec(
    page,
  );
  await reader.start([]);
  await reader.save('shop.mjs', code);
  expect(await reader.run('node shop.mjs')).toBe(`${printed}\n`);

  const programOf = (name) => blocksOf(name).find(({ language }) => language === 'js').code;
  await reader.save('points.mjs', programOf('README.md'));
  expect(await reader.run('node points.mjs')).toBe('5 + 3 = 8\n1 sold, 0 left\n');
});
