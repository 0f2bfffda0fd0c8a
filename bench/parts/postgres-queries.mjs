// Orrery's NoSQL API beside PostgreSQL, which holds the same items as jsonb.
import assert from 'node:assert/strict';
import { compareOperations } from '../lib/api-bench.mjs';
import { runLoad } from '../lib/load.mjs';
import { Postgres } from '../lib/postgres.mjs';
import { proportionalMemoryMb, settled } from '../lib/process-figures.mjs';
import { number } from '../lib/report.mjs';
import { idOf, variedText } from '../lib/requests.mjs';
import { startOrrery } from '../lib/servers.mjs';
import { SqlClient } from '../lib/sql-client.mjs';
import { makeContainer, makeDatabase } from '../lib/wire.mjs';
import { INDEXES, warmUp, workload } from './postgres-workload.mjs';
import { PER_GROUP } from './queries.mjs';

export const NO_POSTGRES = 'no PostgreSQL on PATH or in --postgres';

/** A comparison; see `lib/ratios.mjs`. */
export async function measurePostgresQueries(items, { seconds, postgres: installed }) {
  const [title, peer] = [`SQL, ${number(items, 0)} items`, 'PostgreSQL'];
  if (installed === undefined) return { title, peer, skipped: NO_POSTGRES };
  const [server, postgres] = await Promise.all([startOrrery(), Postgres.start(installed)]);
  try {
    const client = await load(server, postgres, items);
    const targets = [
      { name: 'Orrery', pid: server.pid, client: ([request]) => client.send(request) },
      { name: peer, pid: postgres.pid, client: ([, ...statement]) => postgres.query(...statement) },
    ];
    for (const operation of warmUp(client, items))
      await Promise.all(targets.map((target) => target.client(operation)));
    const rows = [];
    for (const { callers, operations } of workload(client, items)) {
      const measured = {};
      for (const [name, operation] of Object.entries(operations)) {
        const [request, ...statement] = operation(0);
        assertSameRows(name, await client.rows(request), await postgres.query(...statement));
        measured[name] = (send, n) => send(operation(n + 1));
      }
      rows.push(...(await compareOperations(title, targets, measured, { seconds, callers })));
    }
    const { peakMb, privateMb } = server.memory();
    const note =
      `Orrery's resident memory peaked at ${number(peakMb, 0)} MB, mapped files included, and ended with ` +
      `${number(privateMb, 0)} MB private. PostgreSQL ended with ${number(proportionalMemoryMb(postgres.pid), 0)} MB.`;
    return { title, peer, rows, note };
  } finally {
    await Promise.all([server.dispose(), postgres.dispose()]);
  }
}

async function load({ port, pid }, postgres, count) {
  await makeDatabase(port);
  const containerLink = await makeContainer(port, 'queries');
  const groups = Math.floor(count / PER_GROUP);
  await Promise.all([
    runLoad({ port, containerLink, groups, scenario: 'createEach', items: 'varied', count }),
    postgres.load({ type: 'jsonb', count, rowOf: (n) => [idOf(n), variedText(n, groups)], indexes: INDEXES }),
  ]);
  await settled(pid);
  return new SqlClient(port, containerLink);
}

/** Compares whole items by id and filler, and other rows by all their values, in any order. */
function assertSameRows(name, ours, theirs) {
  const textOf = (row) => {
    if (typeof row !== 'object') return String(row);
    return 'filler' in row ? row.id + row.filler : Object.values(row).join();
  };
  const parsed = theirs.map((row) => (row[0].startsWith('{') ? JSON.parse(row[0]) : row));
  assert.deepEqual(ours.map(textOf).sort(), parsed.map(textOf).sort(), `${name}: the results differ`);
}
