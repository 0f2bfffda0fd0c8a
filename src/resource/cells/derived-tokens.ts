/**
 * Rows of a table from before cluster version 2 store no `_token`. The indexer and the readers derive it from
 * the key columns, so that no row has to be written again (decision 195).
 */
import { endOfString, FieldExtractor, type Json, type JsonObject, spells } from '../../base/index.ts';
import { hasFixedBytes, type KeyType, keyBytes } from './key-bytes.ts';
import { TOKEN_PROPERTY, tokenOfParts, tokenPosition } from './partition-token.ts';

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

/** From this cluster version on, every node stores or derives `_token`. */
export const TOKEN_INDEX_VERSION = 2;

const ID_LENGTH = '{"id":'.length;
const PARTITION_KEY_LENGTH = ',"_pk":'.length;
const TOKEN = Buffer.from(`,"${TOKEN_PROPERTY}":"`);
const KEY_COUNT = Buffer.from('"_cql":{"keys":');
/** Enough for the digits of any number of key columns. */
const KEY_COUNT_BYTES = 8;

/** Undefined if the table stores its tokens, or if its partition key has no single serialized form. */
export function derivedTokenColumns({ columns, hasTokenIndex }: TokenSchema): KeyColumn[] | undefined {
  if (hasTokenIndex) return undefined;
  const key = columns.filter(({ kind }) => kind === 'partition_key');
  if (!key.every(({ type }) => hasFixedBytes(type))) return undefined;
  return key.map(({ property, type }) => ({ property, type }));
}

/** Returns a function that gives a row's text as a new table would store it. A row with `_token` stays. */
export function tokenAdder(columns: readonly KeyColumn[]): (text: Buffer) => Buffer {
  const fields = new FieldExtractor([['_pk'], ...columns.map(({ property }) => [property])]);
  /** Consecutive rows usually belong to one partition. */
  let last: { readonly key: string; readonly member: Buffer } | undefined;
  const memberOf = (text: Buffer): Buffer => {
    const item = fields.read(text) as JsonObject;
    const token = tokenOfParts(columns.map(({ property, type }) => keyBytes(type, item[property] as Json)));
    return Buffer.from(`${TOKEN}${tokenPosition(token, item._pk as string)}"`);
  };
  return (text) => {
    const keyFrom = endOfString(text, ID_LENGTH) + PARTITION_KEY_LENGTH;
    const keyEnd = endOfString(text, keyFrom);
    if (spells(text, keyEnd, TOKEN)) return text;
    const key = text.toString('latin1', keyFrom, keyEnd);
    if (last?.key !== key) last = { key, member: memberOf(text) };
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
