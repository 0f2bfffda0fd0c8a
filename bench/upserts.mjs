// The CPU of an upsert under a load that lasts for several checkpoints, beside other built checkouts.
// Usage: node bench/upserts.mjs [--items N] [--upserts N] [--reads N] [--cache-size SIZE] [ROUNDS] [CHECKOUT...]
// `--upserts` and `--reads` count the requests of one round.
import { parseArgs } from 'node:util';
import { cpuMeter, settled } from './lib/process-figures.mjs';
import { number } from './lib/report.mjs';
import { variedText } from './lib/requests.mjs';
import { startOrrery } from './lib/servers.mjs';
import { SqlClient } from './lib/sql-client.mjs';
import { makeContainer, makeDatabase } from './lib/wire.mjs';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    items: { type: 'string', default: '50000' },
    upserts: { type: 'string', default: '100000' },
    reads: { type: 'string', default: '20000' },
    'cache-size': { type: 'string' },
  },
});
const ITEMS = Number(values.items);
const GROUPS = 1_000;
const CALLERS = 32;
const [rounds = 3, ...others] = positionals;
const flags = values['cache-size'] === undefined ? [] : ['--cache-size', values['cache-size']];

/** Sends `count` requests and waits until the server is idle. Returns its CPU for one, in microseconds. */
async function measure({ server, client }, count, requestOf, idleSeconds) {
  const cpuUs = cpuMeter(server.pid);
  cpuUs();
  let sent = 0;
  const call = async () => {
    while (sent < count) await client.send(requestOf(client, sent++));
  };
  await Promise.all(Array.from({ length: CALLERS }, call));
  await settled(server.pid, idleSeconds);
  return cpuUs() / count;
}

const anyItem = () => Math.floor(Math.random() * ITEMS);
const read = (client) => client.readRequest(anyItem());
const create = (client, n) => client.writeRequest(n, variedText(n, GROUPS), false);
const upsertIn = (round) => (client, n) => {
  const item = anyItem();
  return client.writeRequest(item, variedText(item, GROUPS).replace('customer', `buyer ${round} ${n}`), true);
};

function summary(samples) {
  const mean = samples.reduce((sum, us) => sum + us) / samples.length;
  return `${number(mean, 0)} µs (${samples.map((us) => number(us, 0)).join(', ')})`;
}

const sides = [];
try {
  for (const checkout of [undefined, ...others]) {
    const server = await startOrrery({ checkout, flags });
    const side = { name: checkout ?? 'this checkout', server, upserts: [], reads: [] };
    sides.push(side);
    await makeDatabase(side.server.port);
    side.client = new SqlClient(side.server.port, await makeContainer(side.server.port, 'items'));
    side.createUs = await measure(side, ITEMS, create);
  }
  for (let round = 0; round < Number(rounds); round++) {
    const turns = round % 2 === 0 ? sides : sides.toReversed();
    for (const side of turns) side.upserts.push(await measure(side, Number(values.upserts), upsertIn(round)));
    for (const side of turns) side.reads.push(await measure(side, Number(values.reads), read, 0));
  }
  for (const { name, server, createUs, upserts, reads } of sides) {
    const { peakMb, privateMb } = server.memory();
    console.log(
      `${name}: create ${number(createUs, 0)} µs, upsert ${summary(upserts)}, read ${summary(reads)}`,
    );
    console.log(
      `  resident memory peaked at ${number(peakMb, 0)} MB, and ${number(privateMb, 0)} MB is private`,
    );
  }
} finally {
  await Promise.all(sides.map(({ server }) => server.dispose()));
}
