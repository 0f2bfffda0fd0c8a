import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { freePort } from '../../kit/ports.mjs';

test('a port that is not in use yet goes to no other caller and no other process', async () => {
  const [first, next] = await Promise.all([freePort(10), freePort()]);
  const program = `const { freePort } = await import('${new URL('../../kit/ports.mjs', import.meta.url)}');
    console.log(String(await freePort()));`;
  const other = Number(execFileSync(process.execPath, ['--input-type=module', '--eval', program]));
  expect(new Set([...Array.from({ length: 10 }, (_, at) => first + at), next, other]).size).toBe(12);
});
