// The ten nearest of many vectors: by the graph that is built of them, by a bare loop over all, and by PostgreSQL.

import { settled } from '../../conformance/harness/process-figures.mjs';
import { Comparison, targetsOf } from '../lib/comparison.mjs';
import { runLoad } from '../lib/load.mjs';
import { nearestOfAll, vectorTable } from '../lib/nearest.mjs';
import { Postgres } from '../lib/postgres.mjs';
import { number } from '../lib/report.mjs';
import { DIMENSIONS, idOf, vectorOf } from '../lib/requests.mjs';
import { disposeAll, startBareVectors, startBuilds, startOrrery } from '../lib/servers.mjs';
import { SqlClient } from '../lib/sql-client.mjs';
import { makeContainer, makeDatabase } from '../lib/wire.mjs';
import { NO_POSTGRES } from './postgres-queries.mjs';
import { ask, measureOne, overall, touchedBy } from './queries.mjs';

const VECTORS = 50_000;
const NEAREST = 10;
/** Searches by which the share of the true nearest is known. */
const SEARCHES = 30;
/** Different vectors that a comparison searches for, so that no CPU cache holds all their neighbours. */
const PROBES = 2_000;
const NAME = 'vector, TOP 10';
const SQL = `SELECT TOP ${NEAREST} c.id FROM c ORDER BY VectorDistance(c.v, @p)`;

/** A vector that no item has. */
const soughtVector = (vectors, search = 0) => vectorOf(vectors + 77 + search);

function queryFor(vectors, search) {
  return { sql: SQL, parameters: [{ name: '@p', value: soughtVector(vectors, search) }] };
}

/** Fills a container and waits until its graph is built. */
async function loadVectors(server, vectors) {
  await makeDatabase(server.port);
  const kind = { dataType: 'float32', dimensions: DIMENSIONS, distanceFunction: 'cosine' };
  const containerLink = await makeContainer(server.port, 'vectors', {
    vectorEmbeddingPolicy: { vectorEmbeddings: [{ path: '/v', ...kind }] },
    indexingPolicy: {
      includedPaths: [{ path: '/*' }],
      excludedPaths: [{ path: '/v/*' }],
      vectorIndexes: [{ path: '/v', type: 'diskANN' }],
    },
  });
  const common = { port: server.port, serverPid: server.pid, containerLink };
  const load = await runLoad({ ...common, scenario: 'createEach', items: 'vectors', count: vectors });
  const loaded = server.memory();
  // The first query begins to build the graph.
  await ask(server.port, containerLink, queryFor(vectors));
  await settled(server.pid);
  const client = new SqlClient(server.port, containerLink);
  const recall = await recallOf(vectors, async (search) =>
    (await client.rows(client.queryRequest(SQL, soughtVector(vectors, search)))).map(({ id }) => id),
  );
  return { common, load, loaded, client, recall };
}

export async function measureVectorQueries({ seconds, vectors = VECTORS }) {
  const server = await startOrrery({ regions: 1 });
  const { common, load, loaded, recall } = await loadVectors(server, vectors);
  const { containerLink } = common;
  const measured = await measureOne(server, common, queryFor(vectors), seconds);
  const queries = {
    [NAME]: { ...measured, ...(await touchedBy(server.port, containerLink, queryFor(vectors))) },
  };
  const figures = { items: vectors, load, recall, queries, ...overall(server, loaded, queries) };
  await server.dispose();
  return figures;
}

/** What comparing all costs behind the same kind of server. */
export async function measureBareVectorQueries({ seconds, vectors = VECTORS }) {
  const server = await startBareVectors(vectors);
  const common = { port: server.port, serverPid: server.pid, containerLink: 'all' };
  const loaded = server.memory();
  const queries = { [NAME]: await measureOne(server, common, queryFor(vectors), seconds) };
  const figures = { items: vectors, recall: 1, queries, ...overall(server, loaded, queries) };
  await server.dispose();
  return figures;
}

/** A comparison with pgvector, whose graph is searched with the same list size; see `lib/ratios.mjs`. */
export async function measurePostgresVectorQueries(vectors, settings) {
  const [installed, peer] = [settings.postgres, 'pgvector'];
  const comparison = new Comparison(
    `Vectors, ${number(vectors, 0)} of ${DIMENSIONS} dimensions`,
    peer,
    settings,
  );
  if (installed === undefined) return comparison.skip(NO_POSTGRES);
  const postgres = await Postgres.start(installed, [`hnsw.ef_search=${10 * NEAREST}`]);
  const servers = await startBuilds();
  try {
    if (!(await postgres.hasExtension('vector'))) return comparison.skip('this PostgreSQL lacks pgvector');
    const [loaded] = await Promise.all([
      Promise.all(servers.map((server) => loadVectors(server, vectors))),
      loadPgvector(postgres, vectors),
    ]);
    const [{ recall }] = loaded;
    const probes = Array.from({ length: PROBES }, (_, search) => soughtVector(vectors, search));
    const askPeer = (probe) =>
      postgres.query(`SELECT id FROM items ORDER BY doc <=> $1 LIMIT ${NEAREST}`, [JSON.stringify(probe)]);
    const peerRecall = await recallOf(vectors, async (search) => (await askPeer(probes[search])).flat());
    const senderTo = (server) => {
      const { client } = loaded[servers.indexOf(server)];
      return (probe) => client.send(client.queryRequest(SQL, probe));
    };
    const targets = await targetsOf(servers, senderTo, { name: peer, pid: postgres.pid, client: askPeer });
    const operations = { 'ten nearest': (send, n) => send(probes[n % PROBES]) };
    await comparison.measure(targets, { query: operations }, { callers: 1, countMin: 2 * PROBES });
    const note = `Recall over ${SEARCHES} searches: ${number(recall)} for Orrery, ${number(peerRecall)} for pgvector.`;
    return comparison.finish(targets, note);
  } finally {
    await Promise.all([disposeAll(servers), postgres.dispose()]);
  }
}

async function loadPgvector(postgres, count) {
  await postgres.query('CREATE EXTENSION vector');
  const rowOf = (n) => [idOf(n), JSON.stringify(vectorOf(n))];
  await postgres.load({
    type: `vector(${DIMENSIONS})`,
    count,
    rowOf,
    indexes: ['USING hnsw (doc vector_cosine_ops)'],
  });
}

/** The share of the true nearest that searches find. */
async function recallOf(vectors, idsOf) {
  const table = vectorTable(vectors);
  let found = 0;
  for (let search = 0; search < SEARCHES; search++) {
    const ids = new Set(await idsOf(search));
    const nearest = nearestOfAll(table, soughtVector(vectors, search), NEAREST);
    found += nearest.filter((id) => ids.has(id)).length;
  }
  return found / (SEARCHES * NEAREST);
}
