/**
 * Checkpoints in PostgreSQL, one row for each write. `$1` is the stream and `$2` the blob.
 *
 * A row holds the bytes from `start` to `stop`, or the key of an object that has them. In a change, `$3` is
 * the *leader claim*, the id of the writer's leadership. `LEADER` finds and locks the stream's row only if
 * that claim is still current, so a deposed leader changes nothing.
 */

import type { BlobStore } from '../blob-store.ts';
import { lacksStore } from '../objects/object-rows.ts';
import { LogEngineError } from './log-engine.ts';
import type { PostgresPrimary } from './postgres-primary.ts';

/** PostgreSQL sends a value as hex, which has to fit a string. */
export const READ_BYTES_MAX = 16 << 20;

export const OF_BLOB = 'stream = $1 AND name = $2';
export const LEADER =
  'WITH leader AS (SELECT id FROM orrery_stream WHERE id = $1 AND claim = $3 FOR KEY SHARE)';
export const IS_LEADER = 'EXISTS (SELECT FROM leader)';
/** See postgres-objects.ts. */
export const IS_POINTER = '(length(data) < stop - start)';

const STATEMENTS = {
  list: 'SELECT DISTINCT name FROM orrery_blob WHERE stream = $1',
  size: `SELECT max(stop)::float8 AS size FROM orrery_blob WHERE ${OF_BLOB}`,
  read: `
    SELECT substring(data FROM ($3 - start + 1)::int FOR $4::int) AS data, ${IS_POINTER} AS "isPointer"
    FROM orrery_blob WHERE ${OF_BLOB} AND stop > $3::bigint ORDER BY stop LIMIT 1`,
  write: `${LEADER},
    removed AS (DELETE FROM orrery_blob WHERE ${OF_BLOB} AND stop >= $4 AND start >= $4 AND ${IS_LEADER}),
    shortened AS (
      UPDATE orrery_blob SET stop = $4, data = substring(data FOR ($4 - start)::int)
      WHERE ${OF_BLOB} AND stop > $4 AND start < $4 AND ${IS_LEADER})
    INSERT INTO orrery_blob SELECT id, $2, $4, $4 + length($5::bytea), $5 FROM leader RETURNING 1`,
  rename: `${LEADER},
    replaced AS (DELETE FROM orrery_blob WHERE stream = $1 AND name = $4 AND ${IS_LEADER}),
    renamed AS (UPDATE orrery_blob SET name = $4 WHERE ${OF_BLOB} AND ${IS_LEADER})
    SELECT 1 FROM leader`,
  remove: `${LEADER}, removed AS (DELETE FROM orrery_blob WHERE ${OF_BLOB} AND ${IS_LEADER})
    SELECT 1 FROM leader`,
};

type Operation = keyof typeof STATEMENTS;

/** The blobs of a stream. Changes are refused once another node has replaced `claim`. */
export function createPostgresBlobs(
  primary: PostgresPrimary,
  stream: () => number,
  claim: string,
): BlobStore {
  const query = <Row>(operation: Operation, ...values: unknown[]) =>
    primary.query<Row>('bulk', { name: `blob-${operation}`, text: STATEMENTS[operation] }, [
      stream(),
      ...values,
    ]);
  const change = async (operation: Operation, name: string, ...values: unknown[]) => {
    const rows = await query(operation, name, claim, ...values);
    if (rows.length === 0) throw new LogEngineError('only the leader of a log changes its checkpoints');
  };
  return {
    list: async () => (await query<{ name: string }>('list')).map(({ name }) => name).sort(),
    size: async (name) => (await query<{ size: number | null }>('size', name))[0]?.size ?? 0,
    async read(name, offset, length) {
      const parts: Buffer[] = [];
      for (let done = 0; done < length;) {
        const [row] = await query<{ data: Buffer; isPointer: boolean }>(
          'read',
          name,
          offset + done,
          Math.min(length - done, READ_BYTES_MAX),
        );
        if (row?.isPointer) throw lacksStore();
        if (row === undefined || row.data.length === 0) break;
        parts.push(row.data);
        done += row.data.length;
      }
      return Buffer.concat(parts);
    },
    write: (name, offset, bytes) => change('write', name, offset, bytes),
    // Every write has been committed.
    sync: async () => undefined,
    rename: (from, to) => change('rename', from, to),
    remove: (name) => change('remove', name),
  };
}
