/** Runs the program of the README. guide.slow.test.ts runs those of the guide. */
import { execFile } from 'node:child_process';
import { readFile, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { ROOT } from '../harness/guide-reader.ts';
import { makeDataFolder, ServerProcess } from '../harness/server-process.ts';

test("the README's program prints what it says, on a default start", async () => {
  const cwd = await makeDataFolder();
  await symlink(join(ROOT, 'conformance/node_modules'), join(cwd, 'node_modules'));
  const server = await ServerProcess.start({ flags: [], data: join(cwd, 'data') });
  onTestFinished(() => server.kill());
  const { endpoint, management, regions, apis } = server;
  const urls = {
    8081: endpoint,
    8082: regions[0].endpoint,
    8083: regions[1].endpoint,
    8090: management,
    10255: apis.mongo,
  };
  const [, program] = /^```js\n(.*?)^```$/ms.exec(await readFile(join(ROOT, 'README.md'), 'utf8'));
  await writeFile(
    join(cwd, 'points.mjs'),
    program.replace(/(?:localhost|127\.0\.0\.1):(\d+)/g, (_, port) => new URL(urls[port]).host),
  );
  const { stdout } = await promisify(execFile)(process.execPath, ['points.mjs'], { cwd, timeout: 120_000 });
  expect(stdout).toBe('5 + 3 = 8\n1 sold, 0 left\n');
});
