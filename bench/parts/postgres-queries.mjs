// Orrery's NoSQL API beside PostgreSQL, which holds the same items as jsonb.
import assert from 'node:assert/strict';
import { settled } from '../../conformance/harness/process-figures.mjs';
import { Comparison, targetsOf, WARM_CALLS } from '../lib/comparison.mjs';
import { runLoad } from '../lib/load.mjs';
import { Postgres } from '../lib/postgres.mjs';
import { number } from '../lib/report.mjs';
import { idOf, variedText } from '../lib/requests.mjs';
import { disposeAll, startBare, startBuilds } from '../lib/servers.mjs';
import { SqlClient } from '../lib/sql-client.mjs';
import { makeContainer, makeDatabase } from '../lib/wire.mjs';
import { INDEXES, kindOf, warmUp, workload } from './postgres-workload.mjs';
import { PER_GROUP } from './queries.mjs';

export const NO_POSTGRES = 'no PostgreSQL on PATH or in --postgres';

/**
 * A comparison; see `lib/ratios.mjs`. With several `regions` it leaves out the queries of one caller, which only
 * one region works on. `withBare` also sends the other reads to a bare node:http server.
 */
export async function measurePostgresQueries(items, settings, { regions = 1, withBare } = {}) {
  const [installed, peer] = [settings.postgres, 'PostgreSQL'];
  const comparison = new Comparison(`NoSQL, ${number(items, 0)} items`, peer, settings, regions);
  if (installed === undefined) return comparison.skip(NO_POSTGRES);
  const postgres = await Postgres.start(installed);
  const servers = await startBuilds({ regions });
  const bare = withBare ? await startBare() : undefined;
  try {
    const containerLink = await load(servers, postgres, items);
    const client = new SqlClient(servers[0].port, containerLink);
    const senderTo = ({ port }) => {
      const sql = new SqlClient(port, containerLink);
      return ([request]) => sql.send(request);
    };
    const { pid, checkpoint } = postgres;
    const theirs = {
      name: peer,
      pid,
      checkpoint,
      client: ([, ...statement]) => postgres.query(...statement),
    };
    const targets = await targetsOf(servers, senderTo, theirs);
    const controls = bare ? [{ name: 'bare', pid: bare.pid, client: senderTo(bare) }] : [];
    // Each region has its own cache, in which it looks up the items that a write replaces.
    const replicas = servers.flatMap((server) =>
      Array.from({ length: regions - 1 }, (_, at) => senderTo({ port: server.regionPort(at + 1) })),
    );
    const senders = [...targets.map((target) => target.client), ...replicas];
    for (const operation of warmUp(client, items)) await Promise.all(senders.map((send) => send(operation)));
    for (const { callers, operations, isWrite } of workload(client, items)) {
      if (regions > 1 && callers === 1) continue;
      const all = callers === 1 || isWrite ? targets : targets.toSpliced(2, 0, ...controls);
      for (const [name, operation] of Object.entries(operations)) {
        if (!settings.wants(name)) continue;
        const [request, ...statement] = operation(0);
        assertSameRows(name, await client.rows(request), await postgres.query(...statement));
        const measured = { [kindOf(statement[0])]: { [name]: (send, n) => send(operation(n + 1)) } };
        await comparison.measure(all, measured, { callers, isWrite, countMin: WARM_CALLS });
      }
    }
    return comparison.finish(targets);
  } finally {
    await Promise.all([disposeAll(servers), postgres.dispose(), bare?.dispose()]);
  }
}

/** Returns the link of the container, which is the same in all servers. */
async function load(servers, postgres, count) {
  const groups = Math.floor(count / PER_GROUP);
  const fill = async ({ port }) => {
    await makeDatabase(port);
    const containerLink = await makeContainer(port, 'queries');
    await runLoad({ port, containerLink, groups, scenario: 'createEach', items: 'varied', count });
    return containerLink;
  };
  const [link] = await Promise.all([
    ...servers.map(fill),
    postgres.load({ type: 'jsonb', count, rowOf: (n) => [idOf(n), variedText(n, groups)], indexes: INDEXES }),
  ]);
  await Promise.all(servers.map(({ pid }) => settled(pid)));
  return link;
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
