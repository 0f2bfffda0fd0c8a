// The time and CPU until `orrery start` is ready, in turns with other built checkouts.
// Usage: node bench/start.mjs [ROUNDS] [CHECKOUT...]
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { cpuSeconds, processTree } from './lib/process-figures.mjs';
import { nodeFlags } from './lib/servers.mjs';
import { median } from './lib/statistics.mjs';

const CASES = [[], ['--isolation', 'process'], ['--workers', '2']];
const [rounds = 9, ...others] = process.argv.slice(2);
const checkouts = [fileURLToPath(new URL('..', import.meta.url)), ...others];

/** Starts the three default regions on `data`, and stops them. */
async function measure(checkout, data, flags) {
  const start = [join(checkout, 'dist/cli/launch.cjs'), 'start', '--port=0', '--json', '--data', data];
  const startMs = performance.now();
  const child = spawn(process.execPath, [...nodeFlags(checkout), ...start, ...flags], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const exited = once(child, 'exit');
  const [line] = await Promise.race([once(createInterface(child.stdout), 'line'), exited]);
  const ms = performance.now() - startMs;
  if (!String(line).includes('"ready"')) throw new Error(`${checkout} did not start: ${line}`);
  const cpuMs = cpuSeconds(processTree(child.pid)) * 1_000;
  child.kill();
  await exited;
  return { ms, cpuMs };
}

for (const flags of CASES) {
  const figures = checkouts.map(() => ({ first: [], again: [] }));
  for (let round = 0; round < Number(rounds); round++) {
    for (const [place, checkout] of checkouts.entries()) {
      const data = await mkdtemp(join(tmpdir(), 'orrery-bench-'));
      for (const all of Object.values(figures[place])) all.push(await measure(checkout, data, flags));
      await rm(data, { recursive: true });
    }
  }
  console.log(`orrery start ${flags.join(' ')}`);
  for (const [place, checkout] of checkouts.entries()) {
    const parts = Object.entries(figures[place]).map(([name, all]) => {
      const [ms, cpuMs] = ['ms', 'cpuMs'].map((field) => median(all.map((one) => one[field])).toFixed(0));
      return `${name} ${ms} ms, CPU ${cpuMs} ms`;
    });
    console.log(`  ${checkout}: ${parts.join('; ')}`);
  }
}
