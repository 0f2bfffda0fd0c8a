// Vector search on real embeddings: recall@10 against exact search, and CPU beside pgvector's HNSW.
import { readFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { resolve } from 'node:path';
import { cpuMeter, cpuSeconds, settled } from '../../conformance/harness/process-figures.mjs';
import { makeDataFolder } from '../../conformance/harness/program.mjs';
import { Postgres } from '../lib/postgres.mjs';
import { idOf, keyOf } from '../lib/requests.mjs';
import { startOrrery } from '../lib/servers.mjs';
import { SqlClient } from '../lib/sql-client.mjs';
import { makeContainer, makeDatabase } from '../lib/wire.mjs';

const FILE_DIMENSIONS = 384;
/** The last embeddings of the file are only searched for. */
const PROBES = 2_000;
const RECALL_PROBES = 200;
const NEAREST = 10;
const BEAMS = [20, 40, 100];
const WRITERS = 32;
const SAMPLE_MS = 250;
const LINK = 'dbs/bench/colls/vectors';

const PHASES = ['load', 'build', 'search'];

/** The settings and the vectors of this process's one run. `stored` counts the embeddings that are no probes. */
let settings, table, stored, join, phases, probes;

const rowOf = (n) => table.subarray(n * FILE_DIMENSIONS, (n + 1) * FILE_DIMENSIONS);
/** Eight digits, about as many as embedding services send. */
const rounded = (x) => (settings.short ? Math.round(x * 1e3) : Math.round(x * 1e8) / 1e8);
const rowTexts = [];
function rowTextOf(n) {
  rowTexts[n] ??= Array.from(rowOf(n), rounded).join();
  return rowTexts[n];
}
function joined(first, n) {
  const otherOf = (_, part) => (n * (2 * part + 7) + Math.floor(n / stored) + 1) % stored;
  return `[${[first, ...Array.from({ length: join - 1 }, otherOf)].map(rowTextOf)}]`;
}
const vectorTextOf = (n) => joined(n % stored, n);
const sqlOf = (beam) =>
  `SELECT TOP ${NEAREST} c.id FROM c ORDER BY ` +
  `VectorDistance(c.v, @p, false, {searchListSizeMultiplier: ${beam / NEAREST}})`;

/** The embeddings have length 1, so a product is a cosine. */
function exactNearest(probe, size) {
  const sought = rowOf(stored + probe);
  let best = [];
  for (let n = 0, from = 0; n < size; n++, from += FILE_DIMENSIONS) {
    let cosine = 0;
    for (let at = 0; at < FILE_DIMENSIONS; at++) cosine += table[from + at] * sought[at];
    if (best.length < NEAREST || cosine > best.at(-1).cosine)
      best = [...best, { n, cosine }].sort((a, b) => b.cosine - a.cosine).slice(0, NEAREST);
  }
  return best.map(({ n }) => idOf(n));
}

async function measure(pid, truths, { idsOf, send }) {
  let found = 0;
  for (const [probe, truth] of truths.entries())
    found += (await idsOf(probes[probe])).filter((id) => truth.includes(id)).length;
  const meter = cpuMeter(pid);
  meter();
  for (const probe of probes) await send(probe);
  const recall = truths.length > 0 ? (found / (truths.length * NEAREST)).toFixed(3) : 'not measured';
  return `recall ${recall}, ${Math.round(meter() / PROBES)} µs of CPU`;
}

async function loadOrrery(server, size) {
  await makeDatabase(server.port);
  const kind = { dataType: 'float32', dimensions: FILE_DIMENSIONS * join, distanceFunction: 'cosine' };
  await makeContainer(server.port, 'vectors', {
    vectorEmbeddingPolicy: { vectorEmbeddings: [{ path: '/v', ...kind }] },
    indexingPolicy: {
      includedPaths: [{ path: '/*' }],
      excludedPaths: [{ path: '/v/*' }],
      vectorIndexes: [{ path: '/v', type: 'diskANN' }],
    },
  });
  const client = new SqlClient(server.port, LINK);
  let next = 0;
  const write = async () => {
    for (let n = next++; n < size; n = next++) {
      const item = `{"id":"${idOf(n)}","pk":"${keyOf(n)}","v":${vectorTextOf(n)}}`;
      await client.send(client.writeRequest(n, item, false));
    }
  };
  await Promise.all(Array.from({ length: WRITERS }, write));
}

/** Runs a phase on a server of its own, and prints its time and its peaks of memory. */
async function runPhase(name, size, data, work) {
  if (!phases.includes(name)) return;
  const server = await startOrrery({ data });
  const startMs = performance.now();
  let anonymousMb = 0;
  const sample = () => {
    anonymousMb = Math.max(anonymousMb, server.memory().privateMb);
  };
  const sampler = setInterval(sample, SAMPLE_MS);
  await work(server);
  clearInterval(sampler);
  sample();
  console.log(
    `${size} Orrery, ${name}: start ${server.firstAnswerSeconds.toFixed(1)} s, ` +
      `then ${Math.round((performance.now() - startMs) / 1_000)} s and ${cpuSeconds([server.pid])} s of CPU; ` +
      `peak resident memory ${Math.round(server.memory().peakMb)} MB, anonymous ${Math.round(anonymousMb)} MB`,
  );
  await server.stop();
}

async function measureOrrery(size, truths) {
  const data =
    settings.folder === undefined ? await makeDataFolder() : resolve(settings.folder, String(size));
  await runPhase('load', size, data, (server) => loadOrrery(server, size));
  await runPhase('build', size, data, async (server) => {
    const client = new SqlClient(server.port, LINK);
    // The first search begins to build the graph.
    await client.rows(client.queryRequest(sqlOf(100), probes[0]));
    await settled(server.pid, 3);
  });
  await runPhase('search', size, data, (server) => searchOrrery(server, size, truths));
  if (settings.folder === undefined) await rm(data, { recursive: true });
}

async function searchOrrery(server, size, truths) {
  const client = new SqlClient(server.port, LINK);
  const startMs = performance.now();
  await client.send(client.queryRequest(sqlOf(100), probes[0]));
  console.log(`${size} Orrery: first search after a start ${Math.round(performance.now() - startMs)} ms`);
  await settled(server.pid, 1);
  for (const probe of probes) await client.send(client.queryRequest(sqlOf(BEAMS[0]), probe));
  for (const beam of join === 1 ? BEAMS : BEAMS.slice(-1)) {
    const requestOf = (probe) => client.queryRequest(sqlOf(beam), probe);
    const idsOf = async (probe) => (await client.rows(requestOf(probe))).map(({ id }) => id);
    const send = (probe) => client.send(requestOf(probe));
    console.log(`${size} Orrery, beam ${beam}: ${await measure(server.pid, truths, { idsOf, send })}`);
  }
}

async function measurePgvector(size, truths) {
  const postgres = await Postgres.start(settings.postgres);
  if (!(await postgres.hasExtension('vector'))) {
    console.log('pgvector: not run, because this PostgreSQL lacks it');
    return postgres.dispose();
  }
  await postgres.query('CREATE EXTENSION vector');
  await postgres.load({
    ...{
      type: `vector(${FILE_DIMENSIONS * join})`,
      count: size,
      indexes: ['USING hnsw (doc vector_cosine_ops)'],
    },
    rowOf: (n) => [idOf(n), vectorTextOf(n)],
  });
  const send = (probe) =>
    postgres.query(`SELECT id FROM items ORDER BY doc <=> $1 LIMIT ${NEAREST}`, [JSON.stringify(probe)]);
  const idsOf = async (probe) => (await send(probe)).flat();
  // Requests follow each other, so the pool has one connection, and these settings hold for all.
  await postgres.query('SET enable_seqscan = off');
  for (const beam of BEAMS) {
    await postgres.query(`SET hnsw.ef_search = ${beam}`);
    console.log(`${size} pgvector, beam ${beam}: ${await measure(postgres.pid, truths, { idsOf, send })}`);
  }
  await postgres.dispose();
}

/** @param {import('../parts.mjs').Settings} given */
export async function measureEmbeddings(given) {
  settings = given;
  if (settings.vectors === undefined) throw new Error('embeddings needs --vectors, a file of embed.py');
  table = new Float32Array(new Uint8Array(readFileSync(settings.vectors)).buffer);
  stored = table.length / FILE_DIMENSIONS - PROBES;
  join = settings.join ?? 1;
  phases = settings.phases?.split(',') ?? PHASES;
  if (!phases.every((phase) => PHASES.includes(phase))) throw new Error(`--phases takes ${PHASES}`);
  const sizes = settings.items === undefined ? [5_000, 50_000] : [settings.items];
  if (join === 1 && Math.max(...sizes) > stored) throw new Error(`The file has vectors for ${stored} items`);
  probes = Array.from({ length: PROBES }, (_, n) => JSON.parse(joined(stored + n, n)));
  for (const size of sizes) {
    const truths = Array.from({ length: join === 1 ? RECALL_PROBES : 0 }, (_, n) => exactNearest(n, size));
    await measureOrrery(size, truths);
    if (settings.postgres === undefined) console.log('pgvector: not run, because PostgreSQL is missing');
    else await measurePgvector(size, truths);
  }
}
