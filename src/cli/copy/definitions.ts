/** Copies everything of a database or container except its items: policies, throughput, keys and scripts. */
import { isDeepStrictEqual } from 'node:util';
import type { Json, JsonObject } from '../../base/index.ts';
import { parsePartitionKeyDefinition, splitPath } from '../../resource/index.ts';
import { ApiContainer, apiIn, type ContainerName } from '../data/api-container.ts';
import { describeRefusal, Refusal, type SqlClient } from '../data/sql-client.ts';
import type { OtherApi } from '../files/item-ids.ts';

/** A database, container or script as the REST API shows it. */
export type Resource = JsonObject & { readonly id: string; readonly _rid: string };

export interface Sides {
  readonly source: SqlClient;
  readonly target: SqlClient;
  readonly note: (message: string) => void;
}

interface Offer {
  readonly id: string;
  readonly offerResourceId: string;
  readonly content?: {
    readonly offerThroughput?: number;
    readonly offerAutopilotSettings?: { readonly maxThroughput: number; readonly autoUpgradePolicy?: Json };
    readonly throughputBuckets?: readonly Json[];
  };
}

const SCRIPT_FEEDS = { sprocs: 'StoredProcedures', triggers: 'Triggers', udfs: 'UserDefinedFunctions' };
const INDEX_NAMES = ['globalSecondaryIndexDefinition', 'materializedViewDefinition'];
/** The last version of the protocol in which a container may lack a partition key. */
const KEYLESS_VERSION = '2018-09-17';

/** The resource without its system properties, as the body of a request to create it. */
function definitionOf(resource: Resource): JsonObject {
  const isOwn = (name: string) => !name.startsWith('_') && name !== 'materializedViews';
  const body = Object.fromEntries(Object.entries(resource).filter(([name]) => isOwn(name)));
  for (const name of INDEX_NAMES.filter((one) => body[one])) {
    const { sourceCollectionId, definition } = Object(body[name]);
    body[name] = { sourceCollectionId, definition };
  }
  return body;
}

/** The target fills a global secondary index by itself. */
export function isSecondaryIndex(container: Resource): boolean {
  return INDEX_NAMES.some((name) => container[name]);
}

export function hasSameKey(a: Resource, b: Resource): boolean {
  return isDeepStrictEqual(pathsOf(a).map(splitPath), pathsOf(b).map(splitPath));
}

/** @throws Refusal when the target would put the items under other keys than those of `wanted`. */
export function checkPartitionKey(name: string, wanted: Resource, target: Resource): void {
  if (!hasSameKey(wanted, target))
    throw new Refusal(
      409,
      `${name} has the partition key ${pathsOf(target)} in the target and ${pathsOf(wanted)} ` +
        'in the source; delete it in the target, or see --partition-key',
    );
}

function pathsOf(container: Resource): readonly string[] {
  return parsePartitionKeyDefinition(Object(container.partitionKey)).paths;
}

/** The names of the policies in which two containers differ. */
export function differences(source: Resource, target: Resource): string[] {
  const names = Object.keys({ ...definitionOf(source), ...definitionOf(target) });
  return names.filter((name) => name !== 'partitionKey' && !isDeepStrictEqual(source[name], target[name]));
}

/** Creates a database or container like the source's, with its throughput, by a POST to the path `feed`. */
export async function createLike(
  sides: Sides,
  feed: string,
  resource: Resource,
  name: string,
): Promise<Resource> {
  const { target, note } = sides;
  const { partitionKey, ...rest } = definitionOf(resource);
  const isKeyless = Object(partitionKey).systemKey === true;
  const body = JSON.stringify(isKeyless ? rest : { ...rest, partitionKey });
  const version = isKeyless ? { 'x-ms-version': KEYLESS_VERSION } : {};
  const create = (headers: Record<string, string>) =>
    target.send({
      method: 'POST',
      path: feed,
      headers: { 'content-type': 'application/json', ...version, ...headers },
      body,
    });
  const offer = await sourceOffer(sides, resource, name);
  let response = await create(throughputHeaders(offer));
  if (response.status === 400 && /serverless/i.test(response.text)) {
    note(`the target is serverless, so ${name} gets no provisioned throughput`);
    response = await create({});
  }
  // If the response to a create was lost, its retry conflicts with the resource that it created.
  if (response.status === 409)
    response = await target.demand({ method: 'GET', path: `${feed}/${resource.id}` });
  if (response.status >= 400)
    throw new Refusal(response.status, `the target cannot create ${name}: ${describeRefusal(response)}`);
  const created: Resource = JSON.parse(response.text);
  await copyBuckets(sides, offer, created, name);
  return created;
}

/** The API of a database or container; undefined for NoSQL. */
export async function apiAt(client: SqlClient, link: string): Promise<OtherApi | undefined> {
  return apiIn(await client.demand({ method: 'GET', path: link }));
}

export async function createDatabaseLike(sides: Sides, database: Resource): Promise<void> {
  const api = await apiAt(sides.source, `dbs/${database.id}`);
  try {
    if (api !== undefined) return await createInApiLike(sides, api, { database: database.id, container: '' });
  } catch (error) {
    // A NoSQL account takes a graph as it is stored.
    if (api !== 'gremlin' || !(error instanceof Refusal)) throw error;
  }
  await createLike(sides, 'dbs', database, database.id);
}

/** Creates a database or container through its own API, with its schema, indexes and throughput. */
export async function createInApiLike(
  { source, target, note }: Sides,
  api: OtherApi,
  name: ContainerName,
): Promise<void> {
  const wanted = await new ApiContainer(source, api, name).describe();
  const created = new ApiContainer(target, api, name);
  await created.create(wanted);
  if (wanted.throughput && !isDeepStrictEqual(wanted.throughput, (await created.describe()).throughput))
    note(`${[name.database, name.container].filter(Boolean).join('/')} has another throughput in the target`);
}

/** A table's policies, such as its time to live, are set through the NoSQL API. */
export async function copyPolicies({ target }: Sides, link: string, source: Resource): Promise<void> {
  const headers = { 'content-type': 'application/json' };
  await target.demand({ method: 'PUT', path: link, headers, body: JSON.stringify(definitionOf(source)) });
}

/** Undefined without throughput of its own, or if the source does not tell it. */
export async function sourceOffer(
  { source, note }: Sides,
  resource: Resource,
  name: string,
): Promise<Offer | undefined> {
  return offerOf(source, resource).catch((error) => {
    if (!isDeclined(error)) throw error;
    note(
      `the source does not tell the throughput of ${name} (${error.message}), so the target sets its default`,
    );
    return undefined;
  });
}

async function offerOf(client: SqlClient, { _rid }: Resource): Promise<Offer | undefined> {
  return (await client.list<Offer>('offers', 'Offers')).find(
    ({ offerResourceId }) => offerResourceId === _rid,
  );
}

function isDeclined(error: unknown): error is Refusal {
  return error instanceof Refusal && [400, 401, 403].includes(error.status);
}

function throughputHeaders(offer: Offer | undefined): Record<string, string> {
  const { offerThroughput, offerAutopilotSettings } = offer?.content ?? {};
  if (offerAutopilotSettings !== undefined) {
    const { maxThroughput, autoUpgradePolicy } = offerAutopilotSettings;
    return { 'x-ms-cosmos-offer-autopilot-settings': JSON.stringify({ maxThroughput, autoUpgradePolicy }) };
  }
  return offerThroughput === undefined ? {} : { 'x-ms-offer-throughput': String(offerThroughput) };
}

/** Gives a new container the throughput buckets of the source's offer, which its creation cannot name. */
export async function copyBuckets(
  { target, note }: Sides,
  wanted: Offer | undefined,
  created: Resource,
  name: string,
): Promise<void> {
  const { throughputBuckets } = wanted?.content ?? {};
  if (!throughputBuckets?.length) return;
  try {
    const offer = await offerOf(target, created);
    if (offer === undefined) throw new Refusal(400, 'it has no throughput of its own');
    const body = JSON.stringify({ ...offer, content: { ...offer.content, throughputBuckets } });
    const headers = { 'content-type': 'application/json' };
    await target.demand({ method: 'PUT', path: `offers/${offer.id}`, headers, body });
  } catch (error) {
    if (!isDeclined(error)) throw error;
    note(`${name} gets no throughput buckets in the target: ${error.message}`);
  }
}

/** Creates the wrapped keys that an encryption policy names, and that the target lacks. */
export async function copyEncryptionKeys(
  { source, target }: Sides,
  database: string,
  container: Resource,
): Promise<void> {
  const feed = `dbs/${database}/clientencryptionkeys`;
  const paths: Json[] = Object(container.clientEncryptionPolicy).includedPaths ?? [];
  for (const id of new Set(paths.map((path) => String(Object(path).clientEncryptionKeyId)))) {
    const read = { method: 'GET', path: `${feed}/${id}` } as const;
    const key: Resource = JSON.parse((await source.demand(read)).text);
    await target.ensure(feed, definitionOf(key));
    if (
      JSON.parse((await target.demand(read)).text).wrappedDataEncryptionKey !== key.wrappedDataEncryptionKey
    )
      throw new Refusal(409, `the target has another encryption key named '${id}' in ${database}`);
  }
}

/** Creates or replaces the scripts that are missing or different in the target. Resolves to their count. */
export function copyScripts(sides: Sides, link: string): Promise<number> {
  return copyEachScript(sides, link).catch((error: unknown) => {
    // A token's roles may cover only items.
    if (!(error instanceof Refusal && error.status === 403)) throw error;
    sides.note(`the scripts of ${link} are not copied: ${error.message}`);
    return 0;
  });
}

async function copyEachScript({ source, target }: Sides, link: string): Promise<number> {
  let count = 0;
  for (const [kind, feedName] of Object.entries(SCRIPT_FEEDS)) {
    const feed = `${link}/${kind}`;
    const wanted = await source.list<Resource>(feed, feedName);
    const present = wanted.length === 0 ? [] : await target.list<Resource>(feed, feedName);
    for (const script of wanted) {
      const definition = definitionOf(script);
      const old = present.find(({ id }) => id === script.id);
      if (old !== undefined && isDeepStrictEqual(definitionOf(old), definition)) continue;
      if (old === undefined) await target.ensure(feed, definition);
      else
        await target.demand({
          method: 'PUT',
          path: `${feed}/${script.id}`,
          body: JSON.stringify(definition),
        });
      count++;
    }
  }
  return count;
}
