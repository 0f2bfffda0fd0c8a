import { spawnSync } from 'node:child_process';
import { expect, test } from 'vitest';

test('the command gets the variables and its own arguments, and gives its exit code', () => {
  const program = 'process.exitCode = 3; JSON.stringify([process.env.A, process.env.B, process.argv[1]])';
  const argv = ['scripts/with-env.js', 'A=1', 'B=x=$y z', process.execPath, '-p', program, 'C=%A%'];
  const { status, stdout } = spawnSync(process.execPath, argv, { encoding: 'utf8' });
  expect([status, JSON.parse(stdout)]).toEqual([3, ['1', 'x=$y z', 'C=%A%']]);
});
