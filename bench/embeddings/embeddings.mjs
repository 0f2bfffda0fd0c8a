// Vector search on real embeddings: recall@10 against exact search, and CPU beside pgvector's HNSW.
import { readFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { makeDataFolder } from '../../conformance/harness/program.mjs';
import { Postgres } from '../lib/postgres.mjs';
import { cpuMeter, cpuSeconds, settled } from '../lib/process-figures.mjs';
import { idOf, keyOf } from '../lib/requests.mjs';
import { startOrrery } from '../lib/servers.mjs';
import { SqlClient } from '../lib/sql-client.mjs';
import { makeContainer, makeDatabase } from '../lib/wire.mjs';

const USAGE = `node bench/embeddings/embeddings.mjs FILE [--sizes 5000,50000] [--postgres FOLDER] [--join N]
  [--short] [--data FOLDER] [--phases load,build,search]
FILE is the output of embed.py. --join concatenates N embeddings to each vector, and measures no recall.
--short writes each element as a whole number of thousandths. --data keeps the data for later --phases.`;
const FILE_DIMENSIONS = 384;
/** The last embeddings of the file are only searched for. */
const PROBES = 2_000;
const RECALL_PROBES = 200;
const NEAREST = 10;
const BEAMS = [20, 40, 100];
const WRITERS = 32;
const SAMPLE_MS = 250;
const LINK = 'dbs/bench/colls/vectors';

const text = (fallback) => ({ type: 'string', default: fallback });
const options = {
  ...{ sizes: text('5000,50000'), join: text('1'), phases: text('load,build,search') },
  ...{ postgres: { type: 'string' }, data: { type: 'string' }, short: { type: 'boolean' } },
};
const { values, positionals } = parseArgs({ options, allowPositionals: true });
if (positionals.length !== 1) {
  console.error(USAGE);
  process.exit(2);
}
const table = new Float32Array(new Uint8Array(readFileSync(positionals[0])).buffer);
const stored = table.length / FILE_DIMENSIONS - PROBES;
const join = Number(values.join);
const phases = values.phases.split(',');
const sizes = values.sizes.split(',').map(Number);
if (join === 1 && Math.max(...sizes) > stored) throw new Error(`The file has vectors for ${stored} items`);

const rowOf = (n) => table.subarray(n * FILE_DIMENSIONS, (n + 1) * FILE_DIMENSIONS);
/** Eight digits, about as many as embedding services send. */
const rounded = values.short ? (x) => Math.round(x * 1e3) : (x) => Math.round(x * 1e8) / 1e8;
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
const probes = Array.from({ length: PROBES }, (_, n) => JSON.parse(joined(stored + n, n)));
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
  const data = values.data === undefined ? await makeDataFolder() : resolve(values.data, String(size));
  await runPhase('load', size, data, (server) => loadOrrery(server, size));
  await runPhase('build', size, data, async (server) => {
    const client = new SqlClient(server.port, LINK);
    // The first search begins to build the graph.
    await client.rows(client.queryRequest(sqlOf(100), probes[0]));
    await settled(server.pid, 3);
  });
  await runPhase('search', size, data, (server) => searchOrrery(server, size, truths));
  if (values.data === undefined) await rm(data, { recursive: true });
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
  const postgres = await Postgres.start(values.postgres);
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

for (const size of sizes) {
  const truths = Array.from({ length: join === 1 ? RECALL_PROBES : 0 }, (_, n) => exactNearest(n, size));
  await measureOrrery(size, truths);
  if (values.postgres === undefined) console.log('pgvector: not run, because --postgres is not given');
  else await measurePgvector(size, truths);
}
