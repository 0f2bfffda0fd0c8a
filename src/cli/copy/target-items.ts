/** Finds and deletes the copies of source items in the target, whose partition key may differ. */
import { type JsonObject, parseExact, stringifyJson } from '../../base/index.ts';
import { type PartitionKey, type PartitionKeyDefinition, splitPath } from '../../resource/index.ts';
import { BulkWriter, identityOf, problemOf, type Write } from '../data/bulk-writer.ts';
import { keyReader } from '../data/partition-keys.ts';
import { QUERY_HEADERS, Refusal, type SqlClient } from '../data/sql-client.ts';
import { rowsOfPage } from '../files/json-values.ts';

/** An item's place on both sides. */
export interface Placed {
  readonly id: string;
  readonly sourceKey: PartitionKey;
  /** In the target. */
  readonly key: PartitionKey;
}

export interface Keys {
  /** `dbs/d/colls/c`. */
  readonly link: string;
  readonly definition: PartitionKeyDefinition;
  readonly sourceDefinition: PartitionKeyDefinition;
}

/** Keeps the text of a query short. */
const ITEMS_IN_QUERY = 50;

export class TargetItems {
  readonly #client: SqlClient;
  readonly #keys: Keys;
  readonly #deleter: BulkWriter<Write & { isDeleted: boolean }>;

  constructor(client: SqlClient, keys: Keys) {
    const { link, definition } = keys;
    this.#client = client;
    this.#keys = keys;
    this.#deleter = new BulkWriter({
      client,
      link,
      definition,
      operationType: 'Delete',
      onResult(write, result) {
        write.isDeleted = result.statusCode < 300;
        if (!write.isDeleted && result.statusCode !== 404)
          throw new Refusal(result.statusCode, `the target refuses a delete: ${problemOf(result)}`);
      },
    });
  }

  sourceIdentity({ id, sourceKey }: Omit<Placed, 'key'>): string {
    return identityOf(this.#keys.sourceDefinition, sourceKey, id);
  }

  identity({ id, key }: Placed): string {
    return identityOf(this.#keys.definition, key, id);
  }

  /** At least the items that have one of these ids together with its `sourceKey` or its `key`. */
  async find(wanted: readonly (Omit<Placed, 'key'> & Partial<Placed>)[]): Promise<Placed[]> {
    const { link, definition, sourceDefinition } = this.#keys;
    const [keyOf, sourceKeyOf] = [keyReader(definition), keyReader(sourceDefinition)];
    const found: Placed[] = [];
    for (let from = 0; from < wanted.length; from += ITEMS_IN_QUERY) {
      const conditions = wanted
        .slice(from, from + ITEMS_IN_QUERY)
        .flatMap(({ id, sourceKey, key }) => [
          condition(id, sourceDefinition, sourceKey),
          ...(key === undefined ? [] : [condition(id, definition, key)]),
        ]);
      const body = JSON.stringify({ query: `SELECT * FROM c WHERE ${conditions.join(' OR ')}` });
      for await (const page of this.#client.pages({
        method: 'POST',
        path: `${link}/docs`,
        headers: QUERY_HEADERS,
        body,
      }))
        for (const item of rowsOfPage(page).map(parseExact) as JsonObject[])
          found.push({ id: String(item.id), key: keyOf(item), sourceKey: sourceKeyOf(item) });
    }
    return found;
  }

  /** Resolves to how many of the items existed. */
  async remove(items: readonly Placed[]): Promise<number> {
    const body = Buffer.alloc(0);
    const writes = items.map((item) => ({
      key: item.key,
      identity: this.identity(item),
      body,
      isDeleted: false,
    }));
    if (writes.length > 0) await this.#deleter.write(writes);
    return writes.filter(({ isDeleted }) => isDeleted).length;
  }
}

/** A missing part of the key does not narrow the condition. */
function condition(id: string, { paths }: PartitionKeyDefinition, key: PartitionKey): string {
  const terms = paths.flatMap((path, at) => {
    const property = splitPath(path).map((name) => `[${JSON.stringify(name)}]`);
    const value = key[at];
    return value === undefined ? [] : ` AND c${property.join('')} = ${stringifyJson(value)}`;
  });
  return `(c.id = ${JSON.stringify(id)}${terms.join('')})`;
}
