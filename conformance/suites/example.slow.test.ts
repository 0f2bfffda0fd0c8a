import { execFile } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { expect } from 'vitest';
import { oneMachine } from '../harness/deployment.ts';

const { test } = oneMachine('an example starts its server through the library');
const cwd = fileURLToPath(new URL('../..', import.meta.url));

for (const file of readdirSync(`${cwd}/examples`).filter((name) => name.endsWith('.mjs'))) {
  test(`${file} passes its assertions in a project of its own`, async () => {
    const argv = ['scripts/run-examples.js', file.replace('.mjs', '')];
    const { stdout } = await promisify(execFile)(process.execPath, argv, { cwd });
    expect(stdout).toMatch(/Healed|[cC]ut off|pass 1/);
  });
}
