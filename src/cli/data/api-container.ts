/** A container of the MongoDB, Cassandra, Gremlin or Table API, as `POST /_statements` moves its items. */
import type { Json, JsonObject } from '../../base/index.ts';
import type { CqlColumn } from '../files/csv/cql-csv.ts';
import type { OtherApi } from '../files/item-ids.ts';
import { statementBody, TOO_LARGE } from '../files/large-rows.ts';
import { CommandError } from '../terminal.ts';
import { describeRefusal, Refusal, type SqlClient, type SqlResponse } from './sql-client.ts';

export const API_NAMES = { mongo: 'MongoDB', cassandra: 'Cassandra', gremlin: 'Gremlin', table: 'Table' };

/** A column, index or setting by its name, and the statement that gives it to a container that lacks it. */
export type SchemaPart = readonly [name: string, statement: string];

/** The server's description. Its other members matter only to a server. */
export interface Description {
  /** The members that identify a row. */
  readonly keyFields: readonly string[];
  /** MongoDB's shard key, or a graph's paths. */
  readonly partitionKey?: string | null;
  /** Null without an offer of its own. */
  readonly throughput?: Json;
  /** MongoDB and Cassandra only. A part comes after those that it needs. */
  readonly parts?: readonly SchemaPart[];
  /** MongoDB only: its `options` and `indexes`, in Extended JSON. */
  readonly settings?: string;
  /** MongoDB only. */
  readonly isView?: boolean;
  /** Cassandra only. */
  readonly properties?: Json;
  readonly columns?: readonly CqlColumn[];
  readonly schema?: string;
}

export interface ContainerName {
  readonly database: string;
  /** Empty for the database itself. */
  readonly container: string;
}

/** Runs the read of one page, from a snapshot if it has one. */
export type PageReading = <T>(read: (snapshot: string | undefined) => Promise<T>) => Promise<T>;

export class ApiContainer<Api extends OtherApi | 'nosql' = OtherApi> {
  readonly api: Api;
  readonly #client: SqlClient;
  readonly #name: ContainerName;

  constructor(client: SqlClient, api: Api, { database, container }: ContainerName) {
    this.api = api;
    this.#client = client;
    this.#name = { database, container };
  }

  async send(items: string | undefined, fields: object = {}): Promise<Pick<SqlResponse, 'status' | 'text'>> {
    const request = await statementBody({ ...this.#name, items, ...fields });
    if (request === undefined) return { status: 413, text: TOO_LARGE };
    return this.#client.send({ method: 'POST', path: `_statements/${this.api}`, ...request });
  }

  async #demand<Row>(items: string, fields?: object): Promise<{ rows: Row[]; continuation?: string }> {
    const response = await this.send(items, fields);
    if (response.status === 200) return JSON.parse(response.text);
    throw new Refusal(
      response.status,
      `${{ ...API_NAMES, nosql: 'NoSQL' }[this.api]} API: ${describeRefusal(response)}`,
    );
  }

  /** With a `definition`, describes the Cassandra table that `create` would make. */
  async describe(definition?: { schema: string }): Promise<Description> {
    return (await this.#demand<Description>('describe', { definition })).rows[0] as Description;
  }

  /** Leaves what exists as it is. */
  async create(definition: Description | JsonObject): Promise<void> {
    await this.#demand('create', { definition });
  }

  /** Runs a statement in the API's language. Resolves to the reason if the server refuses it. */
  async run(text: string): Promise<string | undefined> {
    const response = await this.send(undefined, { text });
    return response.status === 200 ? undefined : describeRefusal(response);
  }

  /** All rows as JSON texts. With `cells`, each is an array of the texts that cqlsh writes. */
  async *pages(cells = false, through: PageReading = (read) => read(undefined)): AsyncGenerator<string[]> {
    let continuation: string | undefined;
    do {
      const page = await through((snapshot) =>
        this.#demand<string>('read', { cells, continuation, snapshot }),
      );
      ({ continuation } = page);
      yield page.rows;
    } while (continuation !== undefined);
  }
}

/** The API that a response to a read of a database or container names; undefined for NoSQL. */
export function apiIn({ headers }: SqlResponse): OtherApi | undefined {
  return headers['x-orrery-api'] as OtherApi | undefined;
}

export interface Found {
  readonly api: OtherApi | undefined;
  /** Of the stored partition key; undefined if there is no container. */
  readonly paths: readonly string[] | undefined;
}

/**
 * The API through which a command reaches a container: the one that `--api` names, or else the container's
 * own, or for a missing container its database's.
 * @throws CommandError if the container is of another API than the named one.
 */
export async function findContainer(
  client: SqlClient,
  { database, container }: ContainerName,
  named: string | undefined,
): Promise<Found> {
  const wanted = named === 'nosql' || named === 'sql' ? undefined : (named as OtherApi | undefined);
  const response = await client.demand({ method: 'GET', path: `dbs/${database}/colls/${container}` }, 404);
  if (response.status === 404) {
    if (named !== undefined) return { api: wanted, paths: undefined };
    return {
      api: apiIn(await client.demand({ method: 'GET', path: `dbs/${database}` }, 404)),
      paths: undefined,
    };
  }
  const paths: string[] = JSON.parse(response.text).partitionKey.paths;
  const api = apiIn(response);
  // Any NoSQL container can serve as a graph, and Table clients see one that has their layout.
  const isTable = database === 'TablesDB' && /^\/["']?\$pk["']?$/.test(paths.join());
  if (named === undefined) return { api: api ?? (isTable ? 'table' : undefined), paths };
  if ((wanted ?? 'gremlin') === (api ?? 'gremlin') || (isTable && wanted === 'table'))
    return { api: wanted, paths };
  throw new CommandError(
    `${database}/${container} is a container of the ${api ? API_NAMES[api] : 'NoSQL'} API; ` +
      'choose another name, or delete it in the console',
  );
}
