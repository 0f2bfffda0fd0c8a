/** Reads and validates the entity in a request body. */

import { type Json, type JsonObject, MemberCursor } from '../../base/index.ts';
import { checkStrictly, type StrictContext, TABLE_LAYOUT } from '../protocol/index.ts';
import { EDM, type EdmType, type EdmValue, parseEdm, parseNumber } from './edm.ts';
import { type EntityKey, type Properties, storedName } from './entity.ts';
import { TableError } from './errors.ts';

export const PROPERTIES_MAX = 252;
const NAME_LENGTH_MAX = 255;
const PARTITION_KEY_BYTES_MAX = 1024;
const ROW_KEY_BYTES_MAX = { orrery: 1023, azure: 255 };
const NAME = /^[\p{L}_][\p{L}\p{N}\p{M}_-]*$/u;
const NOT_A_PROPERTY = /^(PartitionKey|RowKey|Timestamp)$|^odata\.|@odata\.type$/;
const RESERVED_BY_SERVICE = /^(id|rid|etag|ResourceId)$/;
const ILLEGAL_IN_KEY = /[/\\#?\p{Cc}\p{Cs}]/u;
const QUOTE = 0x22;

export function checkKey(
  partitionKey: Json | undefined,
  rowKey: Json | undefined,
  rules: 'orrery' | 'azure' = 'orrery',
): EntityKey {
  const check = (name: string, value: Json | undefined, bytesMax: number): string => {
    if (value === undefined || value === null || (rules === 'azure' && value === ''))
      throw new TableError('PropertiesNeedValue');
    if (typeof value !== 'string' || ILLEGAL_IN_KEY.test(value))
      throw new TableError(
        'InvalidInput',
        `${name} must be a string without / \\ # ? or control characters.`,
      );
    if (Buffer.byteLength(value) > bytesMax)
      throw new TableError('KeyValueTooLarge', `${name} has at most ${bytesMax} bytes.`);
    return value;
  };
  return {
    partitionKey: check('PartitionKey', partitionKey, PARTITION_KEY_BYTES_MAX),
    rowKey: check('RowKey', rowKey, ROW_KEY_BYTES_MAX[rules]),
  };
}

/** The user's properties. `json` is `body` parsed; a null value means that the property is absent. */
export function readProperties(json: JsonObject, body: Buffer): Properties {
  const properties: Properties = {};
  let numbers: Map<Json, string> | undefined;
  let count = 0;
  for (const name in json) {
    const value = json[name] ?? null;
    if (value === null || NOT_A_PROPERTY.test(name)) continue;
    if (++count > PROPERTIES_MAX) throw new TableError('TooManyProperties');
    checkName(name);
    if (typeof value === 'number') numbers ??= numberTexts(body);
    const property = readValue(value, numbers?.get(name) ?? '', json[`${name}@odata.type`] ?? undefined);
    if (property === undefined)
      throw new TableError('InvalidInput', `The value of '${name}' is not valid for an Edm type.`);
    properties[storedName(name)] = property;
  }
  return properties;
}

/** The checks that `--strict` adds for an entity whose key and properties are valid. */
export function checkStrictEntity(
  context: StrictContext,
  table: string,
  key: EntityKey,
  json: JsonObject,
): void {
  checkStrictly(context, 'table', { database: TABLE_LAYOUT.database, container: table }, () => {
    checkKey(key.partitionKey, key.rowKey, 'azure');
    for (const name in json) if (json[name] !== null && RESERVED_BY_SERVICE.test(name)) refuseName(name);
  });
}

function checkName(name: string): void {
  if (name.length > NAME_LENGTH_MAX) throw new TableError('PropertyNameTooLong');
  if (!NAME.test(name)) refuseName(name);
}

function refuseName(name: string): never {
  throw new TableError('PropertyNameInvalid', `The property name '${name}' is invalid or reserved.`);
}

function readValue(value: Json, numberText: string, annotation: Json | undefined): EdmValue | undefined {
  if (typeof value === 'object' || typeof value === 'bigint') return undefined;
  if (annotation === undefined) {
    if (typeof value === 'number') return parseNumber(numberText);
    return { $t: typeof value === 'string' ? EDM.String : EDM.Boolean, $v: value };
  }
  const type = typeof annotation === 'string' && annotation.startsWith('Edm.') ? annotation.slice(4) : '';
  if (!Object.hasOwn(EDM, type)) return undefined;
  return parseEdm(type as EdmType, typeof value === 'number' ? numberText : String(value));
}

/** The source text of each unquoted member of a valid JSON object: parsing loses `.0` and rounds Int64. */
function numberTexts(body: Buffer): Map<Json, string> {
  const texts = new Map<Json, string>();
  for (const member = new MemberCursor(body); member.next();) {
    const { valueFrom, to } = member;
    if (body[valueFrom] !== QUOTE) texts.set(member.name(), body.toString('latin1', valueFrom, to));
  }
  return texts;
}
