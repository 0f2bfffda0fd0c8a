import { execFile } from 'node:child_process';
import { cp, mkdir, mkdtemp, rm, symlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { expect, onTestFinished } from 'vitest';
import { oneMachine } from '../harness/deployment.ts';

const { test } = oneMachine('the example starts its server through the library');
const ROOT = fileURLToPath(new URL('../..', import.meta.url));

test('the example test passes in a project of its own', async () => {
  const cwd = await mkdtemp(join(tmpdir(), 'orrery-example-'));
  onTestFinished(() => rm(cwd, { recursive: true }));
  await cp(join(ROOT, 'examples'), cwd, { recursive: true });
  await mkdir(join(cwd, 'node_modules'));
  await symlink(ROOT, join(cwd, 'node_modules/orrery'), 'junction');
  await symlink(join(ROOT, 'conformance/node_modules/@azure'), join(cwd, 'node_modules/@azure'), 'junction');
  const { stdout } = await promisify(execFile)(process.execPath, ['conflict.test.mjs'], { cwd });
  expect(stdout).toContain('pass 1');
});
