import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { expect, onTestFinished, test } from 'vitest';
import { PATRONI_PACKAGE, requirePrograms } from './required-programs.ts';

/** Looks for the programs in a folder whose Patroni prints `output`, or is missing. */
function lookUp(output) {
  const PATH = mkdtempSync(`${tmpdir()}/orrery-programs-`);
  onTestFinished(() => rmSync(PATH, { recursive: true }));
  for (const name of ['etcd', 'pg_controldata', ...(output === undefined ? [] : ['patroni'])])
    writeFileSync(`${PATH}/${name}`, `#!/bin/sh\necho ${output}\n`, { mode: 0o755 });
  return requirePrograms({ disk: { list: async () => [] }, options: { env: { PATH } } }, 'linux', PATH);
}

test('on Windows, cluster up names WSL before it looks for any program', async () => {
  await expect(requirePrograms({}, 'win32')).rejects.toThrow('run it in WSL');
});

test.skipIf(process.platform === 'win32').each([
  [undefined, 'patroni is missing'],
  ['patroni 2.1.7', 'has version 2.1.7'],
  ['patroni 3.0.4', 'has version 3.0.4'],
  ['', 'does not tell its version'],
])('a Patroni that prints %j is refused, with the command that installs one', async (output, problem) => {
  const { message } = await lookUp(output).catch((error) => error);
  expect(message).toContain(problem);
  expect(message).toContain(`pip install '${PATRONI_PACKAGE}'`);
});

test.skipIf(process.platform === 'win32').each(['3.1.0', '3.10.1', '4.0.0'])(
  'Patroni %s is accepted',
  async (version) => {
    expect((await lookUp(`patroni ${version}`)).patroni).toMatch(/orrery-programs-.*patroni$/);
  },
);

test.each(['docs/operating/cluster.md', '.ci/steps.sh'])('%s installs the same Patroni', (path) => {
  const text = readFileSync(new URL(`../../../${path}`, import.meta.url), 'utf8');
  expect(new Set(text.match(/patroni\[[^']*/g))).toEqual(new Set([PATRONI_PACKAGE]));
});
