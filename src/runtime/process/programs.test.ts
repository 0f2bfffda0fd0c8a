import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { expect, test } from 'vitest';
import { commandLineOf, folderOfProgram } from './programs.ts';

const hasPs = folderOfProgram('ps', '/bin:/usr/bin') !== undefined;
const platforms = [...(process.platform === 'linux' ? ['linux'] : []), ...(hasPs ? ['darwin'] : [])];

// Only `cluster up` looks for processes, and it does not run on Windows.
test.runIf(platforms.length > 0)(
  'the whole command line of a process is found, through /proc and through ps',
  async () => {
    const folder = `/data/${'long/'.repeat(60)}postgres`;
    const child = spawn(process.execPath, ['-e', 'console.log(); process.stdin.resume()', folder]);
    await once(child.stdout, 'data');
    const found = platforms.map((platform) => commandLineOf(child.pid, platform));
    child.stdin.end();
    await once(child, 'exit');
    for (const line of found) expect(line).toContain(folder);
    for (const platform of platforms) expect(commandLineOf(child.pid, platform)).toBe('');
  },
);
