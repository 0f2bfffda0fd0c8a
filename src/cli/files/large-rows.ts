/** Rows above the 4 MiB of an ordinary request: MongoDB and Cassandra take 16 MiB, and their JSON more. */
import { isNested, type Json } from '../../base/index.ts';
import type { ItemRow, OtherApi } from './item-ids.ts';
import { BSON_TYPES } from './preview.ts';
import type { BadRow } from './text-file.ts';

export const TOO_LARGE = 'it is larger than 16 MB';

const ROW_BYTES_MAX = 16 << 20;
const BODY_BYTES_MAX = { plain: 4 << 20, compressed: 32 << 20 };

export interface StatementBody {
  readonly body: Uint8Array<ArrayBuffer>;
  readonly headers: Record<string, string>;
}

/** For `POST /_statements`, which takes a large body only with gzip. Undefined if that is too large too. */
export async function statementBody(fields: object): Promise<StatementBody | undefined> {
  const plain = new TextEncoder().encode(JSON.stringify(fields)) as StatementBody['body'];
  const headers = { 'content-type': 'application/json' };
  if (plain.length <= BODY_BYTES_MAX.plain) return { body: plain, headers };
  const stream = new Blob([plain]).stream().pipeThrough(new CompressionStream('gzip'));
  const body = new Uint8Array(await new Response(stream).arrayBuffer());
  if (body.length > BODY_BYTES_MAX.compressed) return undefined;
  return { body, headers: { ...headers, 'content-encoding': 'gzip' } };
}

/** Refuses a row that is plainly too large, before a server spends its memory on it. */
export function* fittingRows(
  rows: Iterable<ItemRow | BadRow>,
  api: OtherApi | undefined,
): Generator<ItemRow | BadRow> {
  const takesLarge = api === 'mongo' || api === 'cassandra';
  for (const row of rows) {
    if ('problem' in row || row.text.length <= ROW_BYTES_MAX) yield row;
    else if (!takesLarge) yield { line: row.line, problem: 'it is larger than 2 MB' };
    else yield leastBytes(row.item, api) > ROW_BYTES_MAX ? { line: row.line, problem: TOO_LARGE } : row;
  }
}

/** A lower bound of the row's size in its API. A string may spell a shorter value, such as a time. */
function leastBytes(item: Json, api: OtherApi): number {
  let bytes = 0;
  for (const open = [item]; open.length > 0 && bytes <= ROW_BYTES_MAX;) {
    const value = open.pop();
    if (typeof value === 'string') bytes += value.length / (api === 'mongo' ? 1.5 : 4);
    if (!isNested(value)) continue;
    for (const [name, child] of Object.entries(value)) {
      if (api === 'mongo' && BSON_TYPES.has(name)) break;
      bytes += api === 'mongo' ? name.length + 2 : 1;
      open.push(child);
    }
  }
  return bytes;
}
