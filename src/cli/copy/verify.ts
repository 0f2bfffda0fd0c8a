/** `copy --verify`: compares the items of both sides in the form of their own API, and changes nothing. */
import { createHash } from 'node:crypto';
import {
  hashText,
  isJsonObject,
  isNested,
  type Json,
  type JsonObject,
  parseExact,
  stringifyJson,
} from '../../base/index.ts';
import { parsePartitionKeyDefinition, SYSTEM_PROPERTIES } from '../../resource/index.ts';
import { ApiContainer } from '../data/api-container.ts';
import { readingAhead } from '../data/item-pages.ts';
import { keyReader, keyText, partitionKeyOf } from '../data/partition-keys.ts';
import { Refusal, type SqlClient } from '../data/sql-client.ts';
import { rowsOfPage } from '../files/json-values.ts';
import { rowIdentity } from '../files/row-keys.ts';
import { apiAt, checkPartitionKey, isSecondaryIndex, type Resource } from './definitions.ts';
import { lifetimeOf } from './expiry.ts';
import type { CopyReport } from './report.ts';
import { schemaDifferences } from './schema-copy.ts';
import { checkAccounts, checkListed, listScope, type Scope } from './scope.ts';
import { Spool } from './spool.ts';

export interface Comparison {
  readonly source: SqlClient;
  readonly target: SqlClient;
  readonly report: CopyReport;
  readonly partitionKey: string | undefined;
  /** Compare each `ttl` as a property, and not the times of expiry. */
  readonly restartTtl: boolean;
}

/** What is kept of an item. The short hashes only name the properties that differ. */
type Digest = [identity: string, hash: string, properties: [string, number][], expirySeconds: number | null];
type Digests = (client: SqlClient, container: Resource) => AsyncGenerator<Digest[]>;

/** A throttled copy writes an item some time after it has computed its `ttl`. */
const EXPIRY_SLACK_SECONDS = 30;

/** Resolves to the number of differences. */
export async function verify(comparison: Comparison, scope: Scope): Promise<number> {
  const { source, target, report } = comparison;
  await checkAccounts(source, target);
  const listed = await listScope(source, scope);
  checkListed(scope, listed);
  const targets = new Map((await listScope(target, scope)).flatMap(({ containers }) => [...containers]));
  const counts = { items: 0, containers: 0, differences: 0 };
  for (const { database, containers } of listed) {
    for (const [name, resource] of containers) {
      const other = targets.get(name);
      targets.delete(name);
      const differ = (problem: string, item?: string) => {
        counts.differences++;
        report.difference(name, problem, item);
      };
      counts.containers++;
      try {
        if (other === undefined) differ('the target lacks the container');
        else if (!isSecondaryIndex(resource))
          counts.items += await compare(comparison, database.id, [resource, other], differ);
      } catch (error) {
        if (!(error instanceof Refusal)) throw error;
        differ(`cannot compare it: ${error.message}`);
      }
    }
  }
  for (const name of targets.keys()) report.note(`only the target has ${name}`);
  report.verified(counts);
  return counts.differences;
}

/** Resolves to the number of items in the source. */
async function compare(
  comparison: Comparison,
  database: string,
  [from, to]: readonly [Resource, Resource],
  differ: (problem: string, item: string) => void,
): Promise<number> {
  const { source, target, partitionKey } = comparison;
  if (partitionKey !== undefined)
    checkPartitionKey(to.id, { ...from, partitionKey: partitionKeyOf(partitionKey) }, to);
  const digestsOf = await digester(comparison, database, from);
  const spools = [new Spool<Digest>(), new Spool<Digest>()] as const;
  try {
    const fill = async (spool: Spool<Digest>, pages: AsyncGenerator<Digest[]>) => {
      for await (const page of pages) for (const digest of page) spool.add(digest[0], digest);
    };
    const reads = [fill(spools[0], digestsOf(source, from)), fill(spools[1], digestsOf(target, to))];
    await Promise.allSettled(reads);
    await Promise.all(reads);
    let count = 0;
    for (let part = 0; part < Spool.PARTS; part++) {
      const wanted = new Map(spools[0].read(part).map((digest) => [digest[0], digest]));
      count += wanted.size;
      for (const digest of spools[1].read(part)) {
        const problem = differenceOf(wanted.get(digest[0]), digest);
        wanted.delete(digest[0]);
        if (problem !== undefined) differ(problem, digest[0]);
      }
      for (const identity of wanted.keys()) differ('the target lacks it', identity);
    }
    return count;
  } finally {
    for (const spool of spools) spool.close();
  }
}

/** An item is known by its key in the source, on both sides. */
async function digester(
  { source, target, report, restartTtl }: Comparison,
  database: string,
  from: Resource,
): Promise<Digests> {
  const link = `dbs/${database}/colls/${from.id}`;
  const api = await apiAt(source, link);
  const place = { database, container: from.id };
  if (api !== undefined && api !== 'gremlin') {
    const { keyFields, parts = [] } = await new ApiContainer(source, api, place).describe();
    const { parts: present = [] } = await new ApiContainer(target, api, place).describe();
    for (const difference of schemaDifferences(parts, present))
      report.note(`${database}/${from.id}: ${difference}`);
    return async function* (client) {
      for await (const rows of readingAhead(new ApiContainer(client, api, place).pages()))
        yield rows.map((text) => {
          const item = parseExact(text) as JsonObject;
          // A column that only one side has makes no difference in the rows in which it is null.
          if (api === 'cassandra') for (const name in item) if (item[name] === null) delete item[name];
          return digestOf(rowIdentity(keyFields, { item, text }), item, stringifyJson, null);
        });
    };
  }
  const definition = parsePartitionKeyDefinition(Object(from.partitionKey));
  const keyOf = keyReader(definition);
  return async function* (client, { defaultTtl, ttlPropertyPath }) {
    for await (const page of readingAhead(client.pages({ method: 'GET', path: `${link}/docs` })))
      yield rowsOfPage(page).map((text) => {
        const item = parseExact(text) as JsonObject;
        const expiry =
          restartTtl || ttlPropertyPath ? Number.NaN : Number(item._ts) + lifetimeOf(item.ttl, defaultTtl);
        const identity = `'${item.id}' with the partition key ${keyText(definition, keyOf(item))}`;
        for (const name of SYSTEM_PROPERTIES) delete item[name];
        if (Number.isFinite(expiry)) delete item.ttl;
        return digestOf(identity, item, canonical, Number.isFinite(expiry) ? expiry : null);
      });
  };
}

/** NoSQL keeps neither the order of properties nor the zeros at the end of a fraction. */
function canonical(value: Json): string {
  if (!isNested(value)) {
    const text = stringifyJson(value);
    if (typeof value === 'string' || !/[.eE]\d|[eE][+-]/.test(text)) return text;
    return text.replace(/e.*|\D/gi, '').replace(/^0+|0+$/g, '').length <= 15 ? String(Number(text)) : text;
  }
  if (!isJsonObject(value)) return `[${value.map(canonical).join()}]`;
  const members = Object.entries(value).map(
    ([name, member]) => `${JSON.stringify(name)}:${canonical(member)}`,
  );
  return `{${members.sort().join()}}`;
}

function digestOf(
  identity: string,
  item: JsonObject,
  textOf: (value: Json) => string,
  expiry: number | null,
): Digest {
  const members = Object.keys(item)
    .sort()
    .map((name) => [name, textOf(item[name] ?? null)] as const);
  const hash = createHash('sha256').update(JSON.stringify(members)).digest('base64');
  return [identity, hash, members.map(([name, text]) => [name, hashText(text)]), expiry];
}

function differenceOf(wanted: Digest | undefined, [, hash, properties, expiry]: Digest): string | undefined {
  if (wanted === undefined) return 'only the target has it';
  if (wanted[1] !== hash) {
    const [left, right] = [new Map(wanted[2]), new Map(properties)];
    const names = [...new Set([...left.keys(), ...right.keys()])].filter(
      (name) => left.get(name) !== right.get(name),
    );
    return `it differs in ${names.join(', ') || 'a value'}`;
  }
  if (wanted[3] === expiry) return undefined;
  if (wanted[3] === null || expiry === null)
    return `it expires only in the ${expiry === null ? 'source' : 'target'}`;
  const seconds = expiry - wanted[3];
  if (Math.abs(seconds) <= EXPIRY_SLACK_SECONDS) return undefined;
  return `it expires ${Math.abs(seconds)} s ${seconds > 0 ? 'later' : 'earlier'} in the target`;
}
