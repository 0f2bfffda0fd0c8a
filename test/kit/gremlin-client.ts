/** A Gremlin client over an in-memory connection, for one request at a time. */
import { parseWithLongs, stringifyWithLongs } from '../../src/base/index.ts';
import { type ApiEndpoint, KEYS } from './api-deployment.ts';

export async function createGraph({ engine }: ApiEndpoint, id = 'graph', paths = ['/pk']) {
  if (!engine.resources.listDatabases().some(({ id }) => id === 'db'))
    await engine.resources.createDatabase({ id: 'db' }, undefined);
  const partitionKey = { paths, kind: paths.length > 1 ? 'MultiHash' : 'Hash', version: 2 };
  await engine.resources.createContainer('db', { id, partitionKey }, undefined);
}

export function gremlinClient(endpoint: ApiEndpoint, graph = 'graph', key = KEYS.primary) {
  const connection = endpoint.connect();
  const send = (op, args) => connection.send(stringifyWithLongs({ requestId: 'r', op, args }));
  /** Rejects with the response's `code` and `attributes`. */
  async function submit(gremlin: string, bindings = {}) {
    send('eval', { gremlin, bindings });
    const rows = [];
    for (;;) {
      const { status, result } = parseWithLongs(String(await connection.receive()));
      if (status.code === 407) send('authentication', { SASL: btoa(`\0/dbs/db/colls/${graph}\0${key}`) });
      else if (status.code > 206) throw Object.assign(new Error(), status);
      else rows.push(...result.data);
      if (status.code < 206) return rows;
    }
  }
  return { endpoint, connection, submit };
}
