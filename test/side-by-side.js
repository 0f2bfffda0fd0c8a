// `node test/side-by-side.js BACKGROUND FOREGROUND...` runs npm scripts, and fails if any of them fails.
// Tests of real processes spend much of their time waiting. The simulator uses no real clock, so it can run
// beside them at a low priority. Its output is printed last.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { constants, getPriority, setPriority } from 'node:os';

const [backgroundScript, ...foregroundScripts] = process.argv.slice(2);
const failed = [];

function start(script, stdio) {
  const child = spawn(process.execPath, [process.env.npm_execpath, 'run', script], { stdio });
  const closed = once(child, 'close').then(([code]) => {
    if (code !== 0) failed.push(script);
  });
  return { child, closed };
}

const background = start(backgroundScript, ['ignore', 'pipe', 'pipe']);
setPriority(background.child.pid, Math.max(getPriority(), constants.priority.PRIORITY_BELOW_NORMAL));
const output = [];
background.child.stdout.on('data', (chunk) => output.push(chunk));
background.child.stderr.on('data', (chunk) => output.push(chunk));

for (const script of foregroundScripts) await start(script, 'inherit').closed;

console.log(`Waiting for ${backgroundScript}`);
await background.closed;
process.stdout.write(Buffer.concat(output));
if (failed.length > 0) {
  console.error(`Failed: ${failed.join(', ')}`);
  process.exitCode = 1;
}
