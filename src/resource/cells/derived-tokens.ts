/**
 * Rows of a table from before cluster version 2 store no `_token`. The indexer and the readers derive it from
 * the key columns, so that no row has to be written again.
 *
 * Cassandra orders partitions by their *token*, a hash of the partition key. A row's `_pk` is its partition
 * key as one string, and its `_token` is its *ring position* in the index that serves scans in token order:
 * the token, followed by digits that break ties.
 *
 * Writing `_token` into those rows would replay the change feed, and miss the rows of a region that is cut
 * off.
 */
import { endOfString, FieldExtractor, type Json, type JsonObject, spells } from '../../base/index.ts';
import { containsKeyType, type KeyType, keyBytes, resolveKeyType, type UserType } from './key-bytes.ts';
import { TOKEN_PROPERTY, tieDigits, tokenOfParts, tokenPosition } from './partition-token.ts';

/** A column of the partition key. */
export interface KeyColumn {
  readonly property: string;
  readonly type: KeyType;
}

/** The part of a table's schema that decides where its tokens come from. */
export interface TokenSchema {
  readonly columns: readonly (KeyColumn & { readonly kind: string })[];
  readonly hasTokenIndex?: true;
}

const ID_LENGTH = '{"id":'.length;
const PARTITION_KEY_LENGTH = ',"_pk":'.length;
const TOKEN = Buffer.from(`,"${TOKEN_PROPERTY}":"`);
const KEY_COUNT = Buffer.from('"_cql":{"keys":');
/** Enough for the digits of any number of key columns. */
const KEY_COUNT_BYTES = 8;

/** The part of a keyspace's schema that its tables' tokens depend on. */
export interface KeyspaceTypes {
  readonly types: readonly UserType[];
}

/** Undefined if the table stores its tokens, or if its key's types cannot be resolved. */
export function derivedTokenColumns(
  { columns, hasTokenIndex }: TokenSchema,
  keyspace: KeyspaceTypes | undefined,
): KeyColumn[] | undefined {
  if (hasTokenIndex) return undefined;
  const key = columns
    .filter(({ kind }) => kind === 'partition_key')
    .map(({ property, type }) => ({ property, type: resolveKeyType(type, keyspace?.types ?? []) }));
  return key.every((column): column is KeyColumn => column.type !== undefined) ? key : undefined;
}

/**
 * Whether the rows of one partition can have different tokens. In these tables the decimals 1.0 and 1.00
 * inside a frozen value name one partition, and each row has the token of the key that it was written with.
 */
export function hasSpelledKeys(columns: readonly KeyColumn[]): boolean {
  const isDecimal = ({ name }: KeyType) => name === 'decimal';
  return columns.some(({ type }) => type.parts.some((part) => containsKeyType(part, isDecimal)));
}

/** A new field changes every token. The positions of such a key hash its types too, so that old ones show. */
function saltOf(columns: readonly KeyColumn[]): string {
  const canGrow = columns.some(({ type }) => containsKeyType(type, (part) => part.canGrow === true));
  return canGrow ? JSON.stringify(columns) : '';
}

/** Whether `position` is one that the key's present types give to rows with this `_pk`. */
export function isPresentPosition(
  columns: readonly KeyColumn[],
  partitionKey: string,
  position: string,
): boolean {
  return position.endsWith(tieDigits(partitionKey + saltOf(columns)));
}

/** Returns a function that gives a row's text as a new table would store it. A row with `_token` stays. */
export function tokenAdder(columns: readonly KeyColumn[]): (text: Buffer) => Buffer {
  const fields = new FieldExtractor([['_pk'], ...columns.map(({ property }) => [property])]);
  const [salt, isSpelled] = [saltOf(columns), hasSpelledKeys(columns)];
  /** Consecutive rows usually belong to one partition. */
  let last: { readonly key: string; readonly member: Buffer } | undefined;
  const memberOf = (text: Buffer): Buffer => {
    const item = fields.read(text) as JsonObject;
    const token = tokenOfParts(columns.map(({ property, type }) => keyBytes(type, item[property] as Json)));
    return Buffer.from(`${TOKEN}${tokenPosition(token, `${item._pk}${salt}`)}"`);
  };
  return (text) => {
    const keyFrom = endOfString(text, ID_LENGTH) + PARTITION_KEY_LENGTH;
    const keyEnd = endOfString(text, keyFrom);
    if (spells(text, keyEnd, TOKEN)) return text;
    const key = text.toString('latin1', keyFrom, keyEnd);
    if (isSpelled || last?.key !== key) last = { key, member: memberOf(text) };
    // `_token` is one more key property, which `_cql.keys` must count.
    const countAt = text.lastIndexOf(KEY_COUNT) + KEY_COUNT.length;
    const count = Number.parseInt(text.toString('latin1', countAt, countAt + KEY_COUNT_BYTES), 10);
    return Buffer.concat([
      text.subarray(0, keyEnd),
      last.member,
      text.subarray(keyEnd, countAt),
      Buffer.from(String(count + 1)),
      text.subarray(countAt + String(count).length),
    ]);
  };
}
