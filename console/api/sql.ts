/** The NoSQL API of each region, signed in the browser. */
// Browsers offer Web Crypto only over HTTPS or on localhost.
import { hmac } from '@noble/hashes/hmac.js';
import { sha256 } from '@noble/hashes/sha2.js';
import { utf8ToBytes } from '@noble/hashes/utils.js';
import type { CqlColumn } from '../../src/cli/files/csv/cql-csv.ts';
import { hasStatus, type Reply, send, serverDate, signIn, withSignIn } from './http.ts';
import type { Item } from './json.ts';
import { listKeys } from './provider.ts';
import type { Api, Container, ContainerName, Topology } from './types.ts';

export type Path = readonly string[];
export type HeaderMap = Record<string, string>;

export interface Page<Row = unknown> {
  rows: Row[];
  charge: number;
  continuation?: string;
  headers?: Headers;
  /** The body of a NoSQL page. */
  text?: string;
}

let cachedKey: string | undefined;
signIn.listeners.add(() => {
  cachedKey = undefined;
});

function sign(key: string, method: string, path: Path): HeaderMap {
  const isFeed = path.length % 2 === 1;
  const type = path.at(isFeed ? -1 : -2);
  let link = (isFeed ? path.slice(0, -1) : path).join('/');
  if (type === 'offers') link = path[1]?.toLowerCase() ?? '';
  if (type === '_statements') link = '';
  const date = serverDate();
  const secret = Uint8Array.from(atob(key), (character) => character.charCodeAt(0));
  const digest = hmac(
    sha256,
    secret,
    utf8ToBytes(`${method.toLowerCase()}\n${type}\n${link}\n${date.toLowerCase()}\n\n`),
  );
  const token = `type=master&ver=1.0&sig=${btoa(String.fromCharCode(...digest))}`;
  return { 'x-orrery-authorization': encodeURIComponent(token), 'x-ms-date': date };
}

export async function sql<T = Item>(
  region: string,
  method: string,
  path: Path,
  body?: unknown,
  headers: HeaderMap = {},
): Promise<Reply<T>> {
  if (path.includes('.') || path.includes('..'))
    throw new Error('A browser cannot address the ids "." and "..".');
  const attempt = async () => {
    cachedKey ??= (await listKeys()).primaryMasterKey;
    return send<T>(method, ['sql', region, ...path].map(encodeURIComponent).join('/'), body, {
      'x-ms-version': '2020-07-15',
      'x-ms-cosmos-allow-tentative-writes': 'true',
      ...sign(cachedKey, method, path),
      ...headers,
    });
  };
  return withSignIn(() =>
    attempt().catch((error) => {
      if (!hasStatus(error, 401)) throw error;
      // The key may have been regenerated.
      cachedKey = undefined;
      return attempt();
    }),
  );
}

export function pathOf({ database, container }: ContainerName, ...rest: string[]): Path {
  return ['dbs', database, 'colls', container, ...rest];
}

export interface PageOptions {
  query?: string;
  continuation?: string;
  size?: number;
  headers?: HeaderMap;
}

const QUERY_HEADERS = {
  'content-type': 'application/query+json',
  'x-ms-documentdb-isquery': 'true',
  'x-ms-documentdb-query-enablecrosspartition': 'true',
  'x-orrery-merge-ranges': 'true',
};

/** The next page of a feed or query that has rows, or the last page. */
export async function readPage<Row = Item>(
  region: string,
  path: Path,
  options: PageOptions = {},
): Promise<Page<Row>> {
  const { query, size = 50 } = options;
  let { continuation } = options;
  let charge = 0;
  for (;;) {
    const paging: HeaderMap = { ...options.headers, 'x-ms-max-item-count': String(size) };
    if (continuation) paging['x-ms-continuation'] = continuation;
    const { body, text, headers } = await (query === undefined
      ? sql(region, 'GET', path, undefined, paging)
      : sql(region, 'POST', path, { query }, { ...paging, ...QUERY_HEADERS }));
    const rows: Row[] = Object.values(body).find(Array.isArray) ?? [];
    charge += Number(headers.get('x-ms-request-charge'));
    continuation = headers.get('x-ms-continuation') || undefined;
    if (rows.length > 0 || continuation === undefined) return { rows, charge, continuation, headers, text };
  }
}

/** See docs/reference/management-routes.md. */
export interface StatementOptions {
  continuation?: string;
  readOnly?: boolean;
  typed?: boolean;
  lenient?: boolean;
  bindings?: string;
  stored?: boolean;
  write?: 'insert' | 'replace' | 'delete' | 'create';
}

/** Runs a statement in the language of one of the other four APIs. */
export async function runStatement(
  region: string,
  api: Api,
  { database, container }: ContainerName,
  text: string,
  options?: StatementOptions,
): Promise<Page> {
  return (await sql<Page>(region, 'POST', ['_statements', api], { database, container, text, ...options }))
    .body;
}

/** A step of `orrery import` or `export`. Not for NoSQL. */
export async function transfer<Row>(
  region: string,
  { api, database, container }: ContainerName & { api: Api },
  items: 'describe' | 'create' | 'read',
  fields?: object,
): Promise<Page<Row>> {
  return (
    await sql<Page<Row>>(region, 'POST', ['_statements', api], { database, container, items, ...fields })
  ).body;
}

type Description = {
  keyFields: string[];
  settings?: string;
  columns?: CqlColumn[];
  indexes?: { name: string; column: string; path: string }[];
};

export async function describeContainer(region: string, container: Container): Promise<Description> {
  return (await transfer(region, container, 'describe')).rows[0] as Description;
}

/** Reads go to the chosen region. Writes go there too, if it accepts them. */
export function chooseRegions(
  { account, regions }: Topology,
  chosen?: string,
): { reader: string; writer: string } {
  const serving = account.regions.flatMap((name) => regions.filter((region) => region.name === name));
  const running = serving.filter(({ isRunning }) => isRunning);
  const reader =
    serving.find(({ name }) => name === chosen) ??
    running.find(({ role }) => role !== 'write') ??
    running[0] ??
    serving[0];
  const writer = [reader, ...running, ...serving].find((region) => region && region.role !== 'read');
  return { reader: reader?.name ?? '', writer: (writer ?? reader)?.name ?? '' };
}
