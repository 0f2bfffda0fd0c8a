// Sends 300 seeded CQL statements and as many traversals to data of two sizes, and fails if a charge grows
// faster than its request needs. A charge counts the items and index entries read. Requests whose CPU grows
// faster are only listed, as CPU is noisy. Takes `--seed`, `--count` and `--api`.
// Needs: Nothing.
import { parseArgs } from 'node:util';
import { cpuMeter, settled } from '../../harness/process-figures.mjs';
import { startMeasuredServer } from '../../harness/program.mjs';
import { seeded } from '../gremlin-server/random-traversals.mjs';
import * as cassandra from './cassandra.mjs';
import * as gremlin from './gremlin.mjs';

const SIZES = [500, 4_000];
/** At the larger size, a linear request may scan where an index was cheaper at the smaller one. */
const FACTORS = { constant: 1, linear: (1.5 * SIZES[1]) / SIZES[0] };
/** A cost may exceed the expected one by a factor and an amount. */
const SLACK = { charge: [2, 10], cpuMs: [3, 15] };

const { values: options } = parseArgs({
  options: {
    seed: { type: 'string', default: '1' },
    count: { type: 'string', default: '300' },
    api: { type: 'string', multiple: true, default: ['cassandra', 'gremlin'] },
    install: { type: 'boolean' },
  },
});
if (options.install) process.exit();

const server = await startMeasuredServer();
const usedMicroseconds = cpuMeter(server.pid);

async function costsOf(targets, text) {
  const costs = [];
  for (const { run } of targets) {
    usedMicroseconds();
    const charge = await run(text).catch((cause) => Promise.reject(new Error(text, { cause })));
    costs.push({ charge, cpuMs: usedMicroseconds() / 1_000 });
  }
  return costs;
}

function outgrows([small, large], growth, kind) {
  const [factor, amount] = SLACK[kind];
  return !(large[kind] <= factor * FACTORS[growth] * small[kind] + amount);
}

async function judge(api) {
  const [open, generate] = {
    cassandra: [cassandra.open, cassandra.generate],
    gremlin: [gremlin.open, gremlin.generate],
  }[api];
  const targets = [];
  for (const size of SIZES) targets.push(await open(server, size));
  await settled(server.pid, 1);
  const random = seeded(Number(options.seed));
  const counts = { charge: 0, cpuMs: 0 };
  for (let left = Number(options.count); left > 0; left--) {
    const { text, growth } = generate(random);
    const costs = await costsOf(targets, text);
    const kind = Object.keys(SLACK).find((one) => outgrows(costs, growth, one));
    if (kind === undefined) continue;
    if (kind === 'cpuMs' && !outgrows(await costsOf(targets, text), growth, kind)) continue;
    counts[kind]++;
    const shown = costs.map(({ charge, cpuMs }) => `${Math.round(charge)} RU, ${Math.round(cpuMs)} ms`);
    console.log(`${kind === 'charge' ? 'FAILED' : 'CPU'} (${growth}: ${shown.join(' to ')}) ${text}`);
  }
  await Promise.all(targets.map(({ close }) => close()));
  console.log(
    `${api}: of ${options.count} requests, ${counts.charge} failed, and ${counts.cpuMs} are listed for CPU.`,
  );
  return counts.charge;
}

let failures = 0;
try {
  for (const api of options.api) failures += await judge(api);
} finally {
  await server.stop();
}
process.exit(failures === 0 ? 0 : 1);
