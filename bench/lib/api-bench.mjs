// Server CPU per operation of an API, beside a peer in the same run.
import { cpuSeconds, processTree } from './process-figures.mjs';
import { printComparison } from './ratios.mjs';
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

/** Targets alternate in turns of this length, because the speed of a shared machine drifts. */
const TURN_MS = 1_000;

/** Calls `next()` from several callers for one turn, and at least `countMin` times. Returns the count. */
async function runTurn(next, callers, countMin = 0) {
  const endMs = performance.now() + TURN_MS;
  let count = 0;
  const call = async () => {
    for (; performance.now() < endMs || count < countMin; count++) await next();
  };
  await Promise.all(Array.from({ length: callers }, call));
  return count;
}

/** CPU per operation of each target over `seconds`, after an equally long warm-up. */
async function measureInTurns(targets, operation, { seconds, callers, countMin }) {
  const sides = targets.map((target) => ({ ...target, sent: 0, count: 0, cpuUs: 0 }));
  const cpuUsOf = ({ pid }) => 1e6 * cpuSeconds(processTree(pid));
  const turns = Math.ceil((seconds * 1_000) / TURN_MS);
  for (let turn = -turns; turn < turns; turn++) {
    for (const side of sides) {
      // A server also pays for the flushes and compactions that it runs during another server's turn.
      const payers = sides.filter((other) => other === side || other.pid !== side.pid);
      const before = payers.map(cpuUsOf);
      const next = () => operation(side.client, side.sent++);
      const count = await runTurn(next, callers, turn === -1 ? countMin : 0);
      if (turn < 0) continue;
      side.count += count;
      for (const [at, payer] of payers.entries()) payer.cpuUs += cpuUsOf(payer) - before[at];
    }
  }
  return sides.map(({ count, cpuUs }) => cpuUs / count);
}

/**
 * Measures each of `operations`, `{ name: (client, n) => promise }`, against Orrery and a peer, `[{ name, pid,
 * client }]`. Prints the rows, returns them, and sends them to the parent of a forked script.
 */
export async function compareOperations(title, targets, operations, { callers = 32, ...settings }) {
  const rows = [];
  for (const [name, operation] of Object.entries(operations)) {
    const [oursUs, peerUs] = await measureInTurns(targets, operation, { callers, ...settings });
    rows.push({ name, callers, oursUs, peerUs });
  }
  printComparison(`${title}, beside ${targets[1].name}`, rows);
  if (process.send) await new Promise((resolve) => process.send(rows, resolve));
  return rows;
}
