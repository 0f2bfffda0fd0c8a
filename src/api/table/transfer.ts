/** Entities for import, export and copy, as the JSON of the Table API with `NAME@odata.type`. */
import { isJsonObject, type JsonObject } from '../../base/index.ts';
import { ownTtl, type Throughput } from '../../resource/index.ts';
import {
  type ApiContext,
  CREATED,
  type ItemTransfer,
  KEPT,
  REPLACED,
  type RowOutcome,
  type Statement,
  StatementError,
  TABLE_LAYOUT,
  type Transfer,
  unlessExisting,
  withKey,
  writeEach,
} from '../protocol/index.ts';
import { encodeToken } from './continuation.ts';
import { Entity } from './entity.ts';
import { checkKey, checkStrictEntity, readProperties } from './entity-reader.ts';
import { TableError } from './errors.ts';
import { parseFilter } from './filter-parser.ts';
import { propertyMembers } from './odata-writer.ts';
import { queryPage } from './query.ts';
import { keyOfTokens } from './reads.ts';
import { addTable, pathOf } from './tables.ts';
import { decide, targetOf } from './writes.ts';

const PAGE_SIZE = 1000;

export class EntityTransfer implements ItemTransfer {
  charge = 0;
  readonly #context: ApiContext;
  readonly #statement: Statement;

  constructor(context: ApiContext, statement: Statement) {
    if (statement.database !== TABLE_LAYOUT.database)
      throw new StatementError(`Tables are in the database ${TABLE_LAYOUT.database}.`);
    this.#context = context;
    this.#statement = statement;
  }

  describe(): JsonObject {
    return { keyFields: ['PartitionKey', 'RowKey'] };
  }

  async create(_definition: JsonObject, throughput: Throughput | undefined): Promise<void> {
    const { engine } = this.#context;
    const { database: id, container } = this.#statement;
    if (container === '')
      await engine.resources.createDatabase({ id }, throughput, { api: 'table' }).catch(unlessExisting);
    else if (!engine.resources.listContainers(id).some((table) => table.id === container))
      await addTable(engine, container, throughput);
  }

  async read() {
    const [partition, row] = this.#statement.continuation?.split(' ', 2) ?? [];
    const { rows, next, charge } = await queryPage(this.#context, {
      table: this.#statement.container,
      condition: parseFilter(''),
      top: PAGE_SIZE,
      transaction: this.#statement.transaction,
      from: keyOfTokens(partition, row),
      render: (item) => textOf(new Entity(item)),
    });
    this.charge += charge;
    return { rows, continuation: next && `${encodeToken(next.partitionKey)} ${encodeToken(next.rowKey)}` };
  }

  write({ rows, keepsExisting }: Transfer): Promise<RowOutcome[]> {
    const { engine } = this.#context;
    const { container } = this.#statement;
    const expires = engine.resources.containerOf(pathOf(container)).definition.defaultTtl !== undefined;
    return writeEach(rows, TableError, async (row) => {
      const given = objectIn(row);
      const isStored = typeof given.$pk === 'string' && typeof given.id === 'string';
      const text = isStored ? textOf(new Entity(Buffer.from(row))) : row;
      const json = withAnnotations(isStored ? objectIn(text) : given);
      const key = checkKey(json.PartitionKey, json.RowKey);
      const properties = readProperties(json, Buffer.from(text));
      checkStrictEntity(this.#context, container, key, json);
      const ttl = isStored && expires ? ownTtl(given) : undefined;
      let outcome = CREATED;
      const { charge } = await engine.items.modify(targetOf(container, key), (current) => {
        outcome = current === undefined ? CREATED : keepsExisting ? KEPT : REPLACED;
        if (outcome === KEPT) return { kind: 'keep' };
        const change = decide({ kind: 'replace', key, properties, ifMatch: undefined }, current);
        return change.kind === 'put' && ttl !== undefined ? { ...change, ttl } : change;
      });
      this.charge += charge;
      return withKey(outcome, key.partitionKey, key.rowKey);
    });
  }
}

function textOf(entity: Entity): string {
  const keys = JSON.stringify({ PartitionKey: entity.partitionKey, RowKey: entity.rowKey });
  return `${keys.slice(0, -1)}${propertyMembers(entity, 'strings and whole doubles')}}`;
}

function objectIn(row: string): JsonObject {
  const json: unknown = JSON.parse(row);
  if (isJsonObject(json)) return json;
  throw new StatementError('An entity is a JSON object.');
}

/**
 * Azure Storage Explorer exports a type as `NAME@type`, with or without `Edm.`. Other programs write a time
 * with a space for its `T`, or without the colon of its offset.
 */
function withAnnotations(json: JsonObject): JsonObject {
  for (const name of Object.keys(json).filter((one) => one.endsWith('@type'))) {
    json[name.replace(/type$/, 'odata.type')] = String(json[name]).replace(/^(Edm\.)?/, 'Edm.');
    delete json[name];
  }
  for (const [name, value] of Object.entries(json))
    if (typeof value === 'string' && json[`${name}@odata.type`] === 'Edm.DateTime')
      json[name] = value.replace(/^([\d-]{10}) /, '$1T').replace(/(T[\d:.]+[+-]\d\d)(\d\d)$/, '$1:$2');
  return json;
}
