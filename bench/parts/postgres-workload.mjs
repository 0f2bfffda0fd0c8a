// The operations that Orrery and PostgreSQL are compared on, in both dialects.
import { idOf, variedText } from '../lib/requests.mjs';
import { PER_GROUP, QUERIES } from './queries.mjs';

const GROUP = "(doc->'group')::int";
const NAME = "doc->>'name'";
const CITY = "doc->'address'->>'city'";
const ACTIVE = `doc @> '{"active": true}'`;
const TAGGED = `doc @> '{"tags": ["t7"]}'`;
const INSERT = 'INSERT INTO items VALUES ($1, $2)';

/** GIN finds equal values only, so ranges, order and prefixes need manual indexes. The last adds statistics. */
export const INDEXES = ['USING gin (doc jsonb_path_ops)', `((${GROUP}))`, `((${NAME}))`, `((${CITY}))`];

/** By their names in `QUERIES`. */
const POSTGRES_QUERIES = {
  'point filter': `SELECT doc FROM items WHERE doc @> '{"group": 7}'`,
  range: `SELECT doc FROM items WHERE ${GROUP} >= 7 AND ${GROUP} < 9`,
  'ORDER BY, TOP 100': `SELECT doc FROM items ORDER BY ${NAME} LIMIT 100`,
  'COUNT with a filter': `SELECT count(*) FROM items WHERE ${ACTIVE}`,
  'SUM with a filter': `SELECT sum(${GROUP}) FROM items WHERE ${ACTIVE}`,
  'GROUP BY': `SELECT ${CITY}, count(*), max(${GROUP}) FROM items GROUP BY ${CITY}`,
  DISTINCT: `SELECT DISTINCT ${CITY} FROM items`,
  'JOIN in arrays': `SELECT id, t FROM items, jsonb_array_elements_text(doc->'tags') AS t WHERE t = 't7' AND ${TAGGED}`,
  'EXISTS in arrays': `SELECT count(*) FROM items WHERE ${TAGGED}`,
  'LIKE a beginning': `SELECT count(*) FROM items WHERE ${NAME} LIKE 'customer 12%'`,
  'LIKE inside': `SELECT count(*) FROM items WHERE ${NAME} LIKE '%99%'`,
};

/** See `KINDS`. @param {string} statement PostgreSQL's form of an operation. */
export function kindOf(statement) {
  if (/^INSERT|WHERE id = /.test(statement)) return 'point';
  return /count\(|sum\(|DISTINCT/.test(statement) ? 'aggregate' : 'query';
}

/**
 * Phases of `{ callers, operations, isWrite }`. An operation maps a counter to `[request, statement, values]`: Orrery's
 * request and PostgreSQL's statement. Writes come last, since their number differs from run to run.
 */
export function workload(client, items) {
  const groups = Math.floor(items / PER_GROUP);
  const filter = (name, count) => (n) => equalityFilter(client, name, scattered(n, count));
  const write = (number, text, isUpsert) => [
    client.writeRequest(number, text, isUpsert),
    `${INSERT} ${isUpsert ? 'ON CONFLICT (id) DO UPDATE SET doc = excluded.doc' : ''} RETURNING doc`,
    [idOf(number), text],
  ];
  const reads = {
    'random point read': (n) => {
      const number = scattered(n, items);
      return [client.readRequest(number), 'SELECT doc FROM items WHERE id = $1', [idOf(number)]];
    },
    'random filter, 50 items': filter('group', groups),
    'random filter, 500 items': filter('batch', batchesOf(items)),
  };
  const queries = Object.entries(QUERIES).map(([name, sql]) => [
    name,
    () => [client.queryRequest(sql), POSTGRES_QUERIES[name]],
  ]);
  const writes = {
    'random upsert': (n) => {
      const number = scattered(n, items);
      return write(number, variedText(number, groups).replace('customer', `buyer ${n}`), true);
    },
    create: (n) => write(items + n, variedText(items + n, groups), false),
  };
  return [
    { callers: 32, operations: reads },
    { callers: 1, operations: Object.fromEntries(queries) },
    { callers: 32, operations: writes, isWrite: true },
  ];
}

/** Operations that read every item once, to fill the caches of both servers. */
export function warmUp(client, items) {
  return Array.from({ length: batchesOf(items) }, (_, batch) => equalityFilter(client, 'batch', batch));
}

function batchesOf(items) {
  return Math.ceil(Math.floor(items / PER_GROUP) / 10);
}

function equalityFilter(client, name, value) {
  const request = client.queryRequest(`SELECT * FROM c WHERE c["${name}"] = @p`, value);
  return [request, 'SELECT doc FROM items WHERE doc @> $1', [`{"${name}": ${value}}`]];
}

/** A uniform number below `count` that depends only on `n`. */
function scattered(n, count) {
  const hash = Math.imul(n ^ (n >>> 16), 0x85eb_ca6b);
  return (Math.imul(hash ^ (hash >>> 13), 0xc2b2_ae35) >>> 4) % count;
}
