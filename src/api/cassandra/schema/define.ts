import type { JsonObject } from '../../../base/index.ts';
import type { Engine } from '../../../engine/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import { containerBody, TOKEN_PROPERTY } from '../../../resource/index.ts';
import type { Definition } from '../cql/syntax.ts';
import { CqlError, refuse } from '../errors.ts';
import { type CqlType, containsType, nativeType } from '../types/cql-type.ts';
import { Catalog, checkModifiable, type SchemaChange, tableOfIndex } from './catalog.ts';
import { classOf, newIndex } from './indexes.ts';
import { setKeyspaceOptions, throughputOf } from './options.ts';
import type { StoredKeyspace, StoredTable, StoredType } from './stored.ts';
import { type Keyspace, resolveType, Table } from './table.ts';
import { alterTable, checkName, checkTable, newTable } from './table-changes.ts';

const CHANGES = { create: 'CREATED', alter: 'UPDATED', drop: 'DROPPED' };
const ATTEMPTS_MAX = 20;
const RACES = ['PreconditionFailed', 'Conflict', 'NotFound'];

/** Undefined if IF EXISTS or IF NOT EXISTS made the statement do nothing. Retries when it loses a race. */
export async function define(
  engine: Engine,
  definition: Definition,
  current: string | undefined,
): Promise<SchemaChange | undefined> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await defineOnce(engine, definition, current);
    } catch (error) {
      if (attempt === ATTEMPTS_MAX || !(error instanceof DatabaseError && RACES.includes(error.code)))
        throw error;
    }
  }
}

async function defineOnce(
  engine: Engine,
  definition: Definition,
  current: string | undefined,
): Promise<SchemaChange | undefined> {
  const catalog = new Catalog(engine.account);
  const {
    kind,
    object,
    isOptional,
    target: { name, keyspace: owner = current },
  } = definition;
  if (object === 'keyspace') {
    checkModifiable(name);
    if (!applies(definition, catalog.keyspaces.has(name), name)) return undefined;
    await defineKeyspace(engine, definition, catalog.keyspaces.get(name));
    return [CHANGES[kind], 'KEYSPACE', name];
  }
  if (kind !== 'create' && isOptional && owner !== undefined && !catalog.keyspaces.has(owner))
    return undefined;
  const keyspace = catalog.keyspace(owner);
  checkModifiable(keyspace.name);
  if (object === 'index') {
    const table = kind === 'create' ? catalog.table(definition.target, owner) : tableOfIndex(keyspace, name);
    return defineIndex(engine, definition, keyspace, table);
  }
  const exists =
    object === 'table' ? keyspace.tables.has(name) : keyspace.stored.types.some((type) => type.name === name);
  if (!applies(definition, exists, keyspace.name)) return undefined;
  await (object === 'table' ? defineTable : defineType)(engine, definition, keyspace);
  return [CHANGES[kind], object.toUpperCase(), keyspace.name, name];
}

/** Whether the statement has anything to do. If not, it is refused unless it has IF [NOT] EXISTS. */
function applies(
  { kind, object, isOptional, target: { name } }: Definition,
  exists: boolean,
  keyspace: string,
): boolean {
  // A type is not a database or container, so its name may have any characters. Only its length is limited.
  if (kind === 'create' && (object !== 'type' || name.length > 222)) checkName(object, name);
  if (exists !== (kind === 'create')) return true;
  if (isOptional) return false;
  if (object === 'type')
    refuse(
      exists
        ? `A user type of name ${name} already exists`
        : `No user type named ${keyspace}.${name} exists.`,
    );
  if (exists)
    throw new CqlError('alreadyExists', `Cannot add already existing ${object} "${name}"`, {
      keyspace,
      table: object === 'table' ? name : '',
    });
  if (object === 'table') refuse(`unconfigured table ${name}`);
  throw new CqlError(
    kind === 'drop' ? 'configuration' : 'invalid',
    `Cannot ${kind} non existing keyspace '${name}'.`,
  );
}

const modelOf = (stored: StoredKeyspace | StoredTable) =>
  ({ api: 'cassandra', schema: stored as unknown as JsonObject }) as const;

function saveKeyspace({ resources }: Engine, name: string, stored: StoredKeyspace): Promise<unknown> {
  return resources.replaceDatabase(name, modelOf(stored), resources.databaseOf(name).etag);
}

async function defineKeyspace(
  engine: Engine,
  definition: Definition,
  keyspace: Keyspace | undefined,
): Promise<unknown> {
  const { resources } = engine;
  const {
    kind,
    options,
    target: { name },
  } = definition;
  if (kind === 'drop') return resources.deleteDatabase(name);
  const stored = { replication: {}, durableWrites: true, types: [], ...keyspace?.stored };
  setKeyspaceOptions(stored, options);
  if (kind === 'create') {
    if (resources.listDatabases().some(({ id }) => id === name))
      refuse(`${name} is a database of another API`);
    return resources.createDatabase({ id: name }, throughputOf(options), modelOf(stored));
  }
  await saveKeyspace(engine, name, stored);
  return changeThroughput(engine, resources.databaseRid(name), definition);
}

async function changeThroughput(
  { account, resources }: Engine,
  rid: string,
  { options, object }: Definition,
): Promise<void> {
  const wanted = throughputOf(options);
  if (wanted === undefined) return;
  const offer =
    Object.values(account.offers).find(({ resourceRid }) => resourceRid === rid) ??
    refuse(`The ${object} has no throughput of its own`);
  const content =
    wanted.kind === 'manual'
      ? { offerThroughput: wanted.throughput }
      : { offerAutopilotSettings: { maxThroughput: wanted.maxThroughput } };
  await resources.replaceOffer(offer.rid, { ...resources.readOffer(offer.rid), content });
}

/** Validates a table, and gives its container's model and indexing policy. */
function containerOf(keyspace: Keyspace, name: string, stored: StoredTable) {
  const table = new Table(keyspace, name, stored);
  checkTable(table);
  const indexed = stored.indexes.map(({ column }) => table.column(column));
  // Vector columns need no index entries, because ANN search reads the rows.
  const properties = new Set(
    indexed.filter(({ type }) => type.kind !== 'vector').map(({ property }) => property),
  );
  const includedPaths = [...properties].map((property) => ({ path: `/${property}/*` }));
  // A query that trusts the indexes must find the rows with expired cells. Only rows with a TTL get an entry.
  if (properties.size > 0) includedPaths.push({ path: '/_cql/firstExpiry/*' });
  if (stored.hasTokenIndex) includedPaths.push({ path: `/${TOKEN_PROPERTY}/?` });
  return {
    model: { ...modelOf(stored), mergeRule: 'cells' } as const,
    indexingPolicy: { indexingMode: 'consistent', includedPaths, excludedPaths: [{ path: '/*' }] },
  };
}

function saveTable(
  { resources }: Engine,
  { keyspace, name, path }: Table,
  stored: StoredTable,
): Promise<unknown> {
  const { model, indexingPolicy } = containerOf(keyspace, name, stored);
  const { definition, etag } = resources.containerOf(path);
  const expiry = stored.ttlDisabledAt === undefined && { defaultTtl: -1 };
  return resources.replaceContainer(
    path,
    { ...expiry, ...containerBody(definition), indexingPolicy },
    etag,
    model,
  );
}

async function defineTable(engine: Engine, definition: Definition, keyspace: Keyspace): Promise<unknown> {
  const { resources } = engine;
  const { name } = definition.target;
  const table = keyspace.tables.get(name);
  if (table === undefined) {
    const { model, indexingPolicy } = containerOf(keyspace, name, {
      ...newTable(definition),
      hasTokenIndex: true,
    });
    const body = {
      id: name,
      partitionKey: { paths: ['/_pk'], kind: 'Hash', version: 2 },
      defaultTtl: -1,
      indexingPolicy,
    };
    return resources.createContainer(keyspace.name, body, throughputOf(definition.options), model);
  }
  if (definition.kind === 'drop') return resources.deleteContainer(table.path);
  const stored = structuredClone(table.stored);
  alterTable(table, stored, definition);
  await saveTable(engine, table, stored);
  return changeThroughput(engine, resources.containerOf(table.path).rid, definition);
}

async function defineIndex(
  engine: Engine,
  { index: syntax, target, isOptional, options }: Definition,
  keyspace: Keyspace,
  table: Table | undefined,
): Promise<SchemaChange | undefined> {
  const skip = (message: string) => (isOptional ? undefined : refuse(message));
  if (table === undefined)
    return skip(
      `Index '${target.name}' could not be found in any of the tables of keyspace '${keyspace.name}'`,
    );
  let { indexes } = table.stored;
  if (syntax === undefined) indexes = indexes.filter(({ name }) => name !== target.name);
  else {
    const isTaken = (name: string) => tableOfIndex(table.keyspace, name) !== undefined;
    const index = newIndex(table, syntax, options, isTaken);
    if (isTaken(index.name)) return skip(`Index ${index.name} already exists`);
    const same = indexes.find(
      (other) =>
        other.column === index.column && other.part === index.part && classOf(other) === classOf(index),
    );
    if (same) return skip(`Index ${index.name} is a duplicate of existing index ${same.name}`);
    indexes = [...indexes, index];
  }
  await saveTable(engine, table, { ...table.stored, indexes });
  return ['UPDATED', 'TABLE', table.keyspace.name, table.name];
}

const frozenType = ({ name }: StoredType, keyspace: Keyspace) =>
  resolveType({ name: 'frozen', parts: [{ name, parts: [] }] }, keyspace);

function defineType(engine: Engine, definition: Definition, keyspace: Keyspace): Promise<unknown> {
  const {
    kind,
    target: { name },
  } = definition;
  if (nativeType(name)) refuse(`Cannot use the reserved type name ${name}`);
  const stored = structuredClone(keyspace.stored);
  if (kind === 'create') stored.types.push({ name, fields: [] });
  if (kind === 'drop') {
    stored.types = stored.types.filter((type) => type.name !== name);
    const columnTypes = [...keyspace.tables.values()].flatMap(({ columns }) =>
      columns.map(({ type }) => type),
    );
    const used = [...columnTypes, ...stored.types.map((type) => frozenType(type, keyspace))];
    if (used.some((type) => containsType(type, ({ udt }) => udt?.name === name)))
      refuse(`Cannot drop user type ${keyspace.name}.${name} as it is still used by a table or type`);
  } else changeFields(stored.types.find((type) => type.name === name) as StoredType, definition);
  if (definition.added.length > 0) checkTokensStay(keyspace, stored, name);
  // Every type and table must still be valid afterwards.
  const changed = { ...keyspace, stored };
  for (const type of stored.types) frozenType(type, changed);
  for (const table of keyspace.tables.values()) checkTable(new Table(changed, table.name, table.stored));
  return saveKeyspace(engine, keyspace.name, stored);
}

/**
 * Refuses a new field in a type that a partition key uses. It would change the key's bytes, and so its token.
 */
function checkTokensStay(keyspace: Keyspace, changed: StoredKeyspace, name: string): void {
  const fieldCount = changed.types.find((type) => type.name === name)?.fields.length;
  const grows = ({ udt, parts }: CqlType) => udt?.name === name && parts.length !== fieldCount;
  for (const table of keyspace.tables.values())
    if (table.stored.hasTokenIndex && table.partitionKey.some(({ type }) => containsType(type, grows)))
      refuse(
        `Cannot add new field to type ${keyspace.name}.${name} ` +
          `as it is used in the partition key of ${table.name}`,
      );
}

function changeFields(
  { name: typeName, fields }: StoredType,
  { added, renamed, isChangeOptional }: Definition,
): void {
  const has = (name: string) => fields.some((field) => field.name === name);
  for (const { name, type } of added) if (!(isChangeOptional && has(name))) fields.push({ name, type });
  for (const [from, to] of renamed) {
    if (isChangeOptional && !has(from)) continue;
    const field =
      fields.find(({ name }) => name === from) ?? refuse(`Unknown field ${from} in type ${typeName}`);
    field.name = to;
  }
  if (fields.length === 0) refuse('A user type needs at least one field');
  if (new Set(fields.map(({ name }) => name)).size < fields.length)
    refuse(`Duplicate field name in type ${typeName}`);
}
