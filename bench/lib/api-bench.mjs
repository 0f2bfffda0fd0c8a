// Server CPU per operation of an API, beside a peer in the same run.
import { cpuSeconds, processTree } from './process-figures.mjs';
import { number, printTable } from './report.mjs';
import { startOrrery } from './servers.mjs';

/** A durable server with one region; `apis` has the connection strings of the ready line. */
export async function startOrreryWithApis(options) {
  const server = await startOrrery(options);
  // The management listener opens last.
  for (let attempt = 0; attempt < 200; attempt++) {
    const response = await fetch(`http://127.0.0.1:${server.managementPort}/apis`).catch(() => undefined);
    if (response?.ok) return Object.assign(server, { apis: (await response.json()).apis });
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
  await server.dispose();
  throw new Error('the management listener does not answer');
}

/** Calls `operation(n)` from several callers, with a new `n` each time. An equally long warm-up comes first. */
export async function measureOperation(pid, operation, { seconds = 2, callers = 32, countMin = 0 } = {}) {
  let count = 0;
  const load = async () => {
    const endMs = performance.now() + seconds * 1000;
    // On a busy machine the time alone would not warm the server up.
    const endCount = count + countMin;
    const call = async () => {
      while (performance.now() < endMs || count < endCount) await operation(count++);
    };
    await Promise.all(Array.from({ length: callers }, call));
  };
  await load();
  const pids = processTree(pid);
  const before = { count, cpu: cpuSeconds(pids), ms: performance.now() };
  await load();
  const operations = count - before.count;
  return {
    cpuUs: ((cpuSeconds(pids) - before.cpu) * 1e6) / operations,
    perSecond: (operations * 1000) / (performance.now() - before.ms),
  };
}

/**
 * Measures each of `operations`, `{ name: (client, n) => promise }`, against each of `targets`,
 * `[{ name, pid, client }]`, and prints a table. The ratio is the first target's CPU over the row's.
 */
export async function compareOperations(title, targets, operations, settings) {
  const rows = [];
  for (const [name, operation] of Object.entries(operations)) {
    let firstUs;
    for (const target of targets) {
      const { cpuUs, perSecond } = await measureOperation(
        target.pid,
        (n) => operation(target.client, n),
        settings,
      );
      firstUs ??= cpuUs;
      rows.push([name, target.name, number(perSecond, 0), number(cpuUs, 1), number(firstUs / cpuUs)]);
    }
  }
  printTable(title, ['', '', 'ops/s', 'server CPU us/op', `${targets[0].name} / this`], rows);
}
