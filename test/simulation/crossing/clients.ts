/**
 * A client of one container for each API. NoSQL and MongoDB share the methods for documents, so that a
 * feature can run on both. A write resolves to false if it matched nothing or met a duplicate.
 */
import type { ApiEndpoint } from '../../kit/api-deployment.ts';
import { cqlRows } from '../../kit/cql-client.ts';
import { gremlinClient } from '../../kit/gremlin-client.ts';
import { connectMongo } from '../../kit/mongo-client.ts';
import { sqlClient } from '../../kit/sql-client.ts';
import { tableClient } from '../../kit/table-client.ts';

export const DATABASES = { sql: 'd', mongo: 'mongo', cassandra: 'ks', gremlin: 'db', table: 'TablesDB' };

export const CONNECT = {
  sql: connectSql,
  mongo: connectCollection,
  cassandra: (endpoint, container) => ({
    cql: (text: string) => cqlRows(endpoint, text.replaceAll('$table', container)),
  }),
  gremlin: (endpoint, container) => gremlinClient(endpoint, container),
  table: (endpoint) => tableClient(endpoint),
};

/** @throws if the status leaves the outcome open. */
export function isAccepted({ status, text }): boolean {
  if (status >= 300 && ![404, 409, 412].includes(status)) throw new Error(text);
  return status < 300 && status !== 207;
}

export const byId = (rows) => rows.toSorted((a, b) => (a.id < b.id ? -1 : 1));
/** Ids that differ only after a hyphen share a partition key. */
const keyOf = (id: string) => id.split('-')[0];

function patchOf({ $set = {}, $inc = {}, $push = {}, $unset = {} }) {
  const each = (op, fields, end = '') =>
    Object.entries(fields).map(([name, value]) => ({
      op,
      path: `/${name.replaceAll('.', '/')}${end}`,
      value,
    }));
  const removals = each('remove', $unset).map(({ op, path }) => ({ op, path }));
  return {
    operations: [...each('set', $set), ...each('incr', $inc), ...each('add', $push, '/-'), ...removals],
  };
}

function connectSql({ engine, runtime }: ApiEndpoint, container: string) {
  const { send } = sqlClient({ runtime, region: () => ({ engine }) });
  const docs = `/dbs/d/colls/${container}/docs`;
  const keyed = (id) => ({
    'x-ms-documentdb-partitionkey': JSON.stringify([keyOf(id)]),
    'x-ms-cosmos-allow-tentative-writes': 'true',
  });
  const write = (line, id, body, headers = {}) =>
    send(line, body, { ...keyed(id), ...headers }).then(isAccepted);
  const update = (id, operators, headers = {}) =>
    write(`PATCH ${docs}/${id}`, id, patchOf(operators), headers);
  const all = async (name = container, continuation = undefined) => {
    const paging = { 'x-ms-max-item-count': '1000', 'x-ms-continuation': continuation };
    const { status, text, json, headers } = await send(`GET /dbs/d/colls/${name}/docs`, '', paging);
    if (status !== 200) throw new Error(text);
    const next = headers['x-ms-continuation'];
    return byId([...json.Documents, ...(next ? await all(name, next) : [])]);
  };
  return {
    engine,
    all,
    update,
    create: ({ unique, ...policies } = {}) =>
      send('POST /dbs/d/colls', {
        ...{ id: container, partitionKey: { paths: ['/pk'], kind: 'Hash', version: 2 }, ...policies },
        uniqueKeyPolicy: unique && { uniqueKeys: [{ paths: [`/${unique}`] }] },
      }).then(isAccepted),
    get: (id) => send(`GET ${docs}/${id}`, '', keyed(id)).then((reply) => isAccepted(reply) && reply.json),
    insert: (id, fields) => write(`POST ${docs}`, id, { id, pk: keyOf(id), ...fields }),
    replace: (id, fields) => write(`PUT ${docs}/${id}`, id, { id, pk: keyOf(id), ...fields }),
    remove: (id) => write(`DELETE ${docs}/${id}`, id, ''),
    /** Updates only if the item's `lines` are as in `seen`. */
    updateSeen: (seen, operators) => update(seen.id, operators, { 'if-match': seen._etag }),
    removeLine: (seen, at) => update(seen.id, { $unset: { [`lines.${at}`]: 1 } }, { 'if-match': seen._etag }),
    transact: (updates) =>
      write(
        `POST ${docs}`,
        updates[0][0],
        updates.map(([id, operators]) => ({ operationType: 'Patch', id, resourceBody: patchOf(operators) })),
        { 'x-ms-cosmos-is-batch-request': 'true', 'x-ms-cosmos-batch-atomic': 'true' },
      ),
  };
}

async function connectCollection(endpoint: ApiEndpoint, container: string) {
  const { run, find } = await connectMongo(endpoint);
  const write = (command) =>
    run(command).then(
      ({ n }) => n !== 0,
      (error) => (error.code === 11000 || error.codeName === 'WriteConflict' ? false : Promise.reject(error)),
    );
  const updateWhere = (q, u, options = {}, session = {}) =>
    write({ update: container, updates: [{ q, u, ...options }], ...session });
  const rows = async (options = {}, name = container) =>
    (await find(name, options)).map(({ _id, ...fields }) => ({ id: _id.$oid ?? _id, ...fields }));
  const index = (key, options = {}) =>
    run({ createIndexes: container, indexes: [{ key, name: Object.keys(key)[0], ...options }] });
  return {
    ...{ run, rows, index, write, updateWhere },
    create: ({ unique, ...options } = {}) =>
      unique ? index({ [unique]: 1 }, { unique: true }) : run({ create: container, ...options }),
    all: async (name = container) => byId(await rows({}, name)),
    get: async (_id) => (await rows({ filter: { _id } }))[0],
    insert: (_id, fields) => write({ insert: container, documents: [{ _id, ...fields }] }),
    update: (_id, operators) => updateWhere({ _id }, operators),
    replace: (_id, fields) => updateWhere({ _id }, fields),
    remove: (_id) => write({ delete: container, deletes: [{ q: { _id }, limit: 1 }] }),
    updateSeen: ({ id, lines }, operators) => updateWhere({ _id: id, lines }, operators),
    removeLine: ({ id, lines }, at) =>
      updateWhere({ _id: id, lines }, { $pull: { lines: { sku: lines[at].sku } } }),
    async transact(updates) {
      const session = { lsid: { id: endpoint.runtime.uuid() }, txnNumber: 1, autocommit: false };
      for (const [at, [_id, operators]] of updates.entries()) {
        const start = at === 0 && { startTransaction: true };
        if (!(await updateWhere({ _id }, operators, {}, { ...session, ...start }))) return false;
      }
      return write({ commitTransaction: 1, ...session });
    },
  };
}
