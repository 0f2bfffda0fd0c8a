// The CPU of an upsert under a load that lasts for several checkpoints, beside other built checkouts.
// Usage: node bench/upserts.mjs [ROUNDS] [CHECKOUT...]
import { cpuMeter, settled } from './lib/process-figures.mjs';
import { number } from './lib/report.mjs';
import { variedText } from './lib/requests.mjs';
import { startOrrery } from './lib/servers.mjs';
import { SqlClient } from './lib/sql-client.mjs';
import { makeContainer, makeDatabase } from './lib/wire.mjs';

const ITEMS = 50_000;
const GROUPS = 1_000;
const UPSERTS_IN_ROUND = 100_000;
const CALLERS = 32;
const [rounds = 3, ...others] = process.argv.slice(2);

/** Sends `count` requests and waits until the server is idle. Returns its CPU for one, in microseconds. */
async function measure({ server, client }, count, requestOf) {
  const cpuUs = cpuMeter(server.pid);
  cpuUs();
  let sent = 0;
  const call = async () => {
    while (sent < count) await client.send(requestOf(client, sent++));
  };
  await Promise.all(Array.from({ length: CALLERS }, call));
  await settled(server.pid);
  return cpuUs() / count;
}

const create = (client, n) => client.writeRequest(n, variedText(n, GROUPS), false);
const upsertIn = (round) => (client, n) => {
  const item = Math.floor(Math.random() * ITEMS);
  return client.writeRequest(item, variedText(item, GROUPS).replace('customer', `buyer ${round} ${n}`), true);
};

const sides = [];
try {
  for (const checkout of [undefined, ...others]) {
    const side = { name: checkout ?? 'this checkout', server: await startOrrery({ checkout }), upserts: [] };
    sides.push(side);
    await makeDatabase(side.server.port);
    side.client = new SqlClient(side.server.port, await makeContainer(side.server.port, 'items'));
    side.createUs = await measure(side, ITEMS, create);
  }
  for (let round = 0; round < Number(rounds); round++) {
    for (const side of round % 2 === 0 ? sides : sides.toReversed())
      side.upserts.push(await measure(side, UPSERTS_IN_ROUND, upsertIn(round)));
  }
  for (const { name, createUs, upserts } of sides) {
    const mean = upserts.reduce((sum, us) => sum + us) / upserts.length;
    const each = upserts.map((us) => number(us, 0)).join(', ');
    console.log(`${name}: create ${number(createUs, 0)} µs, upsert ${number(mean, 0)} µs (${each})`);
  }
} finally {
  await Promise.all(sides.map(({ server }) => server.dispose()));
}
