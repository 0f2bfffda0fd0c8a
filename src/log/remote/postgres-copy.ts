/**
 * Reads rows in PostgreSQL's binary COPY format. For an ordinary result the driver gets each `bytea` as
 * hexadecimal text, which costs a string of twice its size.
 */
import pg from 'pg';
import { assert } from '../../base/index.ts';

/** The signature, the flags and the length of an extension, which is 0. */
const HEADER_BYTES = 19;

/** A statement that gives each row as its fields' bytes. Values must be numbers, and fields not null. */
export function copyOut(select: string): { readonly text: string; readonly isCopy: true } {
  return { text: `COPY (${select}) TO STDOUT (FORMAT binary)`, isCopy: true };
}

interface CopyQuery {
  readonly text: string;
  readonly values: readonly unknown[];
  readonly query_timeout: number;
}

export function runCopy(
  client: pg.PoolClient,
  { text, values, query_timeout }: CopyQuery,
): Promise<Buffer[][]> {
  // COPY takes no parameters.
  const filled = text.replace(/\$(\d)/g, (_, place) => {
    const value = values[place - 1];
    assert(typeof value === 'number', 'only numbers are written into a statement');
    return Number.isSafeInteger(value) ? `${value}` : `'${value}'`;
  });
  const rows: Buffer[][] = [];
  let skipped = HEADER_BYTES;
  // The server sends each row in one message. The driver reuses the message's memory.
  const handleCopyData = ({ chunk }: { chunk: Buffer }) => {
    const fields = fieldsOf(Buffer.from(chunk.subarray(skipped)));
    if (fields.length > 0) rows.push(fields);
    skipped = 0;
  };
  return new Promise((resolve, reject) => {
    const query = new pg.Query(filled, (error) => (error ? reject(error) : resolve(rows)));
    client.query(Object.assign(query, { handleCopyData, query_timeout }));
  });
}

/** The trailer has -1 fields. */
function fieldsOf(row: Buffer): Buffer[] {
  const fields: Buffer[] = [];
  for (let at = 2; fields.length < row.readInt16BE(0); ) {
    const stop = at + 4 + row.readUInt32BE(at);
    fields.push(row.subarray(at + 4, stop));
    at = stop;
  }
  return fields;
}
