// Orrery's NoSQL API beside PostgreSQL, which holds the same items as jsonb.
import assert from 'node:assert/strict';
import { compareOperations, reportMemory, WARM_CALLS } from '../lib/api-bench.mjs';
import { runLoad } from '../lib/load.mjs';
import { Postgres } from '../lib/postgres.mjs';
import { settled } from '../lib/process-figures.mjs';
import { number } from '../lib/report.mjs';
import { idOf, variedText } from '../lib/requests.mjs';
import { startBare, startOrrery } from '../lib/servers.mjs';
import { SqlClient } from '../lib/sql-client.mjs';
import { makeContainer, makeDatabase } from '../lib/wire.mjs';
import { INDEXES, warmUp, workload } from './postgres-workload.mjs';
import { PER_GROUP } from './queries.mjs';

export const NO_POSTGRES = 'no PostgreSQL on PATH or in --postgres';

/**
 * A comparison; see `lib/ratios.mjs`. With several `regions` it leaves out the queries of one caller, which only
 * one region works on. `withBare` also sends the other requests to a bare node:http server.
 */
export async function measurePostgresQueries(items, { seconds, postgres: installed, regions = 1, withBare }) {
  const title = `SQL, ${number(items, 0)} items${regions > 1 ? `, ${regions} regions` : ''}`;
  const peer = 'PostgreSQL';
  if (installed === undefined) return { title, peer, skipped: NO_POSTGRES };
  const postgres = await Postgres.start(installed);
  const server = await startOrrery({ regions });
  const bare = withBare ? await startBare() : undefined;
  try {
    const client = await load(server, postgres, items);
    const over = (name, pid, sql) => ({ name, pid, client: ([request]) => sql.send(request) });
    const { pid, checkpoint } = postgres;
    const targets = [
      over('Orrery', server.pid, client),
      { name: peer, pid, checkpoint, client: ([, ...statement]) => postgres.query(...statement) },
    ];
    const controls = bare ? [over('bare', bare.pid, new SqlClient(bare.port, ''))] : [];
    for (const operation of warmUp(client, items))
      await Promise.all(targets.map((target) => target.client(operation)));
    const rows = [];
    for (const { callers, operations, isWrite } of workload(client, items)) {
      if (regions > 1 && callers === 1) continue;
      const measured = {};
      for (const [name, operation] of Object.entries(operations)) {
        const [request, ...statement] = operation(0);
        assertSameRows(name, await client.rows(request), await postgres.query(...statement));
        measured[name] = (send, n) => send(operation(n + 1));
      }
      const all = callers === 1 ? targets : [...targets, ...controls];
      const settings = { seconds, callers, isWrite, countMin: WARM_CALLS };
      rows.push(...(await compareOperations(title, all, measured, settings)));
    }
    return { title, peer, rows, ...(await reportMemory(targets)) };
  } finally {
    await Promise.all([server.dispose(), postgres.dispose(), bare?.dispose()]);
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
