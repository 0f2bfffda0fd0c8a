/** The real SQL API of one region, called with signed requests in memory. */
import { createHmac } from 'node:crypto';
import { createSqlApi } from '../../src/api/sql/index.ts';
import { RequestForwarder } from '../../src/engine/index.ts';
import type { EngineDeployment } from './engine-deployment.ts';

const KEYS = { primary: btoa('the primary key') };
export const DOCS = '/dbs/d/colls/c/docs';
export const KEY_P = { 'x-ms-documentdb-partitionkey': '["p"]' };
const QUERY = { 'x-ms-documentdb-isquery': 'true', 'x-ms-documentdb-query-enablecrosspartition': 'true' };

export function sqlClient(
  deployment: EngineDeployment,
  { region = 0, settings = undefined, warn = undefined, around = (handler) => handler, ...more } = {},
) {
  const { engine, runtime = deployment.runtime } = deployment.region(region);
  const api = createSqlApi({
    engine,
    forwarder: new RequestForwarder({ runtime, engine, own: engine }),
    runtime,
    settings,
    warn,
    ...more,
    keys: () => KEYS,
    endpoints: () => [],
    onFault: (error) => {
      throw error;
    },
  });
  const handler = around(api.handler);

  /** `line` is a method and a path. A string body is sent as it is. */
  async function send(line: string, body: unknown = '', headers: Record<string, string | undefined> = {}) {
    const [method, target] = line.split(' ');
    const parts = target
      .replace('/operations/partitionkeydelete', '')
      .split('/')
      .slice(1)
      .map(decodeURIComponent);
    const type = parts.length % 2 === 1 ? parts.pop() : parts.at(-2);
    const date = new Date(runtime.nowMs()).toUTCString();
    const signature = createHmac('sha256', Buffer.from(KEYS.primary, 'base64'))
      .update(`${method.toLowerCase()}\n${type}\n${parts.join('/')}\n${date.toLowerCase()}\n\n`)
      .digest('base64');
    const authorization = encodeURIComponent(`type=master&ver=1.0&sig=${signature}`);
    const response = await handler({
      method,
      target,
      headers: {
        host: 'localhost',
        authorization,
        'x-ms-date': date,
        'x-ms-version': '2020-07-15',
        ...headers,
      },
      body: Buffer.from(typeof body === 'string' ? body : JSON.stringify(body)),
    });
    const text = [response.body ?? ''].flat().join('');
    const pairs = response.headers.flatMap((name, at, all) => (at % 2 ? [] : [[name, all[at + 1]]]));
    return {
      status: response.status,
      headers: Object.fromEntries(pairs),
      text,
      json: text && JSON.parse(text),
    };
  }

  const query = (spec: string | object, headers = {}) =>
    send(`POST ${DOCS}`, typeof spec === 'string' ? { query: spec } : spec, { ...QUERY, ...headers });

  /** The rows of each page. */
  async function pages(spec: string | object, size = 100, headers = {}): Promise<unknown[][]> {
    const all = [];
    let token: string | undefined;
    do {
      const page = await query(spec, {
        'x-ms-max-item-count': `${size}`,
        'x-ms-continuation': token,
        ...headers,
      });
      if (page.status !== 200) throw new Error(page.text);
      all.push(page.json.Documents);
      token = page.headers['x-ms-continuation'];
    } while (token !== undefined);
    return all;
  }

  const rows = async (...asked: Parameters<typeof pages>) => (await pages(...asked)).flat();
  const upsert = (item: object) =>
    send(
      `POST ${DOCS}`,
      { pk: 'p', ...item },
      {
        'x-ms-documentdb-partitionkey': JSON.stringify([item.pk ?? 'p']),
        'x-ms-documentdb-is-upsert': 'true',
      },
    );
  return { send, query, pages, rows, upsert };
}
