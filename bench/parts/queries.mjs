// What queries of every kind cost over many items, what they read for it, and what the peer needs for the same.

import { cpuSeconds, processTree, resetPeak } from '../../conformance/harness/process-figures.mjs';
import { runLoad } from '../lib/load.mjs';
import { number } from '../lib/report.mjs';
import { QUERY_HEADERS } from '../lib/requests.mjs';
import { startOrrery, startPeer } from '../lib/servers.mjs';
import { callWhole, makeContainer, makeDatabase } from '../lib/wire.mjs';

/** So many items have one value of `group`. */
export const PER_GROUP = 50;
/** The peer looks at every item for every query; one round is enough to know it. */
const PEER_SECONDS = 1;
/** So long it is given for one query of a million items. */
const PATIENCE_SECONDS = 120;
/** A million items fit into so much of the peer's memory. */
const PEER_HEAP_MB = 14_000;

export const QUERIES = {
  'point filter': 'SELECT * FROM c WHERE c["group"] = 7',
  range: 'SELECT * FROM c WHERE c["group"] >= 7 AND c["group"] < 9',
  'ORDER BY, TOP 100': 'SELECT TOP 100 * FROM c ORDER BY c.name',
  'COUNT with a filter': 'SELECT VALUE COUNT(1) FROM c WHERE c.active = true',
  'SUM with a filter': 'SELECT VALUE SUM(c["group"]) FROM c WHERE c.active = true',
  'GROUP BY': 'SELECT c.address.city, COUNT(1) AS n, MAX(c["group"]) AS m FROM c GROUP BY c.address.city',
  DISTINCT: 'SELECT DISTINCT VALUE c.address.city FROM c',
  'JOIN in arrays': 'SELECT c.id, t FROM c JOIN t IN c.tags WHERE t = "t7"',
  'EXISTS in arrays':
    'SELECT VALUE COUNT(1) FROM c WHERE EXISTS(SELECT VALUE t FROM t IN c.tags WHERE t = "t7")',
  'LIKE a beginning': 'SELECT VALUE COUNT(1) FROM c WHERE c.name LIKE "customer 12%"',
  'LIKE inside': 'SELECT VALUE COUNT(1) FROM c WHERE c.name LIKE "%99%"',
};

/** `kind` is `orrery` or `peer`. Figures by the name of the query; undefined for one that is refused. */
export async function measureQueries(kind, items, { seconds }) {
  const server = kind === 'peer' ? await startPeer() : await startOrrery({ regions: 1 });
  await makeDatabase(server.port);
  const containerLink = await makeContainer(server.port, 'queries');
  const groups = Math.max(1, Math.floor(items / PER_GROUP));
  const common = { port: server.port, serverPid: server.pid, containerLink, groups };
  const load = await runLoad({ ...common, scenario: 'createEach', items: 'varied', count: items });
  const loaded = server.memory();
  const queries = {};
  for (const [name, sql] of Object.entries(QUERIES)) {
    queries[name] = await measureOne(server, common, { sql }, kind === 'peer' ? PEER_SECONDS : seconds);
  }
  const figures = { items, load, queries, ...overall(server, loaded, queries) };
  // Once a server has explained a query, the same code runs in two forms, which the runtime makes slower.
  for (const [name, sql] of Object.entries(QUERIES)) {
    if (queries[name]?.rows !== undefined)
      Object.assign(queries[name], await touchedBy(server.port, containerLink, { sql }));
  }
  await server.dispose();
  return figures;
}

/**
 * The same of the peer with so many items that a query may take minutes: each is asked once. Once it has not
 * answered in time, the rest is not asked, since its only thread goes on with the one before.
 */
export async function measurePeerQueriesOnce(items) {
  const server = await startPeer({ heapMb: PEER_HEAP_MB });
  await makeDatabase(server.port);
  const containerLink = await makeContainer(server.port, 'queries');
  const common = { port: server.port, serverPid: server.pid, containerLink };
  const groups = items / PER_GROUP;
  const load = await runLoad({ ...common, groups, scenario: 'createEach', items: 'varied', count: items });
  const loaded = server.memory();
  const queries = {};
  let isLate = false;
  for (const [name, sql] of Object.entries(QUERIES)) {
    queries[name] = isLate
      ? { isNotAsked: true }
      : await withMemory(server, () => askOnce(server, containerLink, sql));
    isLate ||= queries[name]?.isLate === true;
  }
  const figures = { items, load, queries, ...overall(server, loaded, queries) };
  // It hears nothing else while it looks for an answer.
  await server.stop('SIGKILL');
  return figures;
}

async function askOnce(server, containerLink, sql) {
  const tree = processTree(server.pid);
  const [beforeMs, beforeCpu] = [performance.now(), cpuSeconds(tree)];
  let timer;
  const patience = new Promise((resolve) => {
    timer = setTimeout(resolve, 1_000 * PATIENCE_SECONDS, { isLate: true });
  });
  const answer = await Promise.race([ask(server.port, containerLink, { sql }), patience]);
  clearTimeout(timer);
  if (answer === undefined || answer.isLate) return answer;
  const ms = performance.now() - beforeMs;
  const cpuUs = 1e6 * (cpuSeconds(tree) - beforeCpu);
  return { perSecond: 1_000 / ms, p50Ms: ms, p99Ms: ms, cpuUs, ...answer };
}

/** One query asked by one caller again and again; undefined when it is refused. */
export function measureOne(server, common, query, seconds) {
  return withMemory(server, async () => {
    const first = await ask(server.port, common.containerLink, query);
    if (first === undefined || first.isLate) return first;
    const load = { ...common, ...query, scenario: 'sql', seconds, connections: 1, warmupSeconds: seconds };
    return { ...(await runLoad(load)), ...first };
  });
}

/** Adds what the server had at the most meanwhile, and how much more than before; nothing where nobody can tell. */
async function withMemory(server, measure) {
  const isKnown = resetPeak(server.pid);
  const before = isKnown ? server.memory().peakMb : 0;
  const figures = await measure();
  if (figures === undefined || !isKnown) return figures;
  const { peakMb } = server.memory();
  return { ...figures, peakMb, grownMb: Math.max(0, peakMb - before) };
}

/** Peaks begin anew with each query: the highest of all, and what is private now. */
export function overall(server, loaded, queries) {
  const peaks = Object.values(queries).map((figures) => figures?.peakMb ?? 0);
  return { peakMb: Math.max(loaded.peakMb, ...peaks), privateMb: server.memory().privateMb };
}

/** Rows of the first page, and the value if that is one number; undefined when refused. */
export async function ask(port, containerLink, query) {
  try {
    const { body, headers } = await send(port, containerLink, query);
    if (body.Documents.length === 0 && headers['x-ms-continuation'] !== undefined) return { isLate: true };
    const [first] = body.Documents;
    return { rows: body.Documents.length, ...(typeof first === 'number' ? { value: first } : {}) };
  } catch (error) {
    process.stderr.write(`refused: ${String(error.message).slice(0, 200)}\n`);
    if (String(error.message).includes(': 408 ')) return { isLate: true };
    return undefined;
  }
}

/** What is read for the first page, as far as the server tells. */
export async function touchedBy(port, containerLink, query) {
  const { headers } = await send(port, containerLink, query, { 'x-orrery-explain': 'true' });
  const told = headers['x-orrery-explain'];
  if (told === undefined) return {};
  const { steps, retrievedCount } = JSON.parse(decodeURIComponent(told));
  const entries = steps
    .filter(({ kind }) => kind !== 'item load')
    .reduce((sum, step) => sum + step.entries, 0);
  return { itemsRead: retrievedCount, entriesRead: entries };
}

function send(port, link, { sql, parameters = [] }, also = {}) {
  const headers = { ...QUERY_HEADERS, ...also };
  const request = { method: 'POST', target: `/${link}/docs`, type: 'docs', link, headers };
  return callWhole(port, { ...request, body: { query: sql, parameters } });
}

export const QUERY_HEAD = [
  '',
  'ops/s',
  'p50 ms',
  'p99 ms',
  'CPU us/op',
  'rows',
  'items read',
  'entries read',
  'memory MB',
  'x bare',
];

/** `bareUs`: what a bare server needs for an answer; the last column says how many of those a query costs. */
export function queryRows(name, { queries, items }, bareUs) {
  return Object.entries(queries).map(([query, figures]) => {
    const title = `${name}, ${number(items, 0)}: ${query}`;
    if (figures === undefined) return [title, 'refused'];
    if (figures.isLate) return [title, 'no answer in time'];
    if (figures.isNotAsked) return [title, 'not asked'];
    const { perSecond, p50Ms, p99Ms, cpuUs, rows, itemsRead, entriesRead } = figures;
    return [
      title,
      number(perSecond, perSecond < 10 ? 2 : 0),
      number(p50Ms),
      number(p99Ms),
      number(cpuUs, 0),
      rows,
      itemsRead ?? 'not told',
      entriesRead ?? 'not told',
      memoryText(figures),
      bareUs === undefined ? '' : number(cpuUs / bareUs, 1),
    ];
  });
}

/** The peak, and in brackets its growth during the query. */
function memoryText({ peakMb, grownMb }) {
  return peakMb === undefined ? 'not available' : `${number(peakMb, 0)} (+${number(grownMb, 0)})`;
}
