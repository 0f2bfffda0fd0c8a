/**
 * The rows that point to objects. They need no change of the schema, and so no lock on a table:
 *
 *   orrery_blob    a row whose `data` is shorter than `stop - start` holds the key of an object
 *   orrery_batch   a row of format 2 is a reference to a pack; see batch.ts
 *
 * `$1` is the stream. A statement that replaces rows updates the last one in place, so that a deletion which
 * runs beside it finds the new row.
 *
 * A *blob* is a checkpoint, a *batch* is consecutive log entries, and a *pack* is an object with several
 * batches. `LEADER` makes a statement change nothing unless `$3` is the claim of the stream's current leader.
 */
import { assert } from '../../base/index.ts';
import type { InlineRow, ObjectRows, Pointer } from '../objects/object-rows.ts';
import { FORMAT_OFFSET, KEY_OFFSET, PACK_FORMAT } from './batch.ts';
import { LogEngineError } from './log-engine.ts';
import { IS_LEADER, IS_POINTER, LEADER, OF_BLOB, READ_BYTES_MAX } from './postgres-blobs.ts';
import type { PostgresPrimary } from './postgres-primary.ts';

/** S3's limit. PostgreSQL knows a value's length without fetching it, so only short batches are inspected. */
const KEY_BYTES_MAX = 1024;
const IS_REFERENCE = `
  CASE WHEN part >= 0 AND length(data) BETWEEN ${KEY_OFFSET} AND ${KEY_OFFSET + KEY_BYTES_MAX}
  THEN get_byte(data, ${FORMAT_OFFSET}) = ${PACK_FORMAT} END`;
const RANGE = 'start::float8 AS start, stop::float8 AS stop';

const STATEMENTS = {
  rowAt: `
    SELECT ${RANGE}, ${IS_POINTER} AS "isPointer",
      CASE WHEN ${IS_POINTER} THEN data
      ELSE substring(data FROM ($3 - start + 1)::int FOR $4::int) END AS data
    FROM orrery_blob b WHERE ${OF_BLOB} AND stop > $3::bigint ORDER BY b.stop LIMIT 1`,
  link: `${LEADER},
    removed AS (DELETE FROM orrery_blob WHERE ${OF_BLOB} AND stop >= $4 AND start >= $4 AND ${IS_LEADER})
    INSERT INTO orrery_blob SELECT id, $2, added.* FROM leader,
      (VALUES ($4::bigint, $5::bigint, $6::bytea), ($5, $5 + length($7::bytea), $7)) added
    RETURNING 1`,
  moveOut: `${LEADER},
    moved AS (
      UPDATE orrery_blob SET start = $4, data = $6
      WHERE ${OF_BLOB} AND stop = $5 AND start >= $4 AND ${IS_LEADER} RETURNING 1),
    removed AS (
      DELETE FROM orrery_blob WHERE ${OF_BLOB} AND start >= $4 AND stop < $5 AND EXISTS (SELECT FROM moved))
    SELECT 1 FROM leader`,
  pack: `${LEADER},
    packed AS (
      UPDATE orrery_batch SET first_lsn = $4, data = $6
      WHERE stream = $1 AND part = $2 AND last_lsn = $5 AND first_lsn >= $4 AND ${IS_LEADER} RETURNING 1),
    removed AS (
      DELETE FROM orrery_batch WHERE stream = $1 AND part = $2 AND last_lsn >= $4 AND last_lsn < $5
        AND first_lsn >= $4 AND EXISTS (SELECT FROM packed)),
    slices AS (
      DELETE FROM orrery_batch WHERE stream = $1 AND part = -1 - $2 AND first_lsn BETWEEN $4 AND $5
        AND EXISTS (SELECT FROM packed))
    SELECT 1 FROM leader`,
  inlineRows: `
    SELECT name, ${RANGE} FROM (
      SELECT name, start, stop, sum(stop - start) OVER (PARTITION BY name) AS bytes
      FROM orrery_blob WHERE stream = $1 AND NOT ${IS_POINTER}
    ) b WHERE bytes > $2::bigint ORDER BY name, b.stop`,
  keys: `
    SELECT data FROM orrery_blob WHERE stream = $1 AND ${IS_POINTER}
    UNION ALL SELECT substring(data FROM ${KEY_OFFSET + 1}) FROM orrery_batch
    WHERE stream = $1 AND ${IS_REFERENCE}`,
  heldBytes: `
    SELECT ((SELECT coalesce(sum(length(data)), 0) FROM orrery_blob WHERE stream = $1) +
      (SELECT coalesce(sum(length(data)), 0) FROM orrery_batch WHERE stream = $1))::float8 AS bytes`,
};

type Operation = keyof typeof STATEMENTS;

export function createPostgresObjectRows(
  primary: PostgresPrimary,
  stream: () => number,
  claim: string,
): ObjectRows {
  const query = <Row>(operation: Operation, ...values: unknown[]) =>
    primary.query<Row>('bulk', { name: `objects-${operation}`, text: STATEMENTS[operation] }, [
      stream(),
      ...values,
    ]);
  const change = async (operation: Operation, subject: string | number, ...values: unknown[]) => {
    const rows = await query(operation, subject, claim, ...values);
    if (rows.length === 0) throw new LogEngineError('only the leader of a log commits its objects');
  };
  return {
    async rowAt(name, offset, length) {
      type Row = { start: number; stop: number; isPointer: boolean; data: Buffer };
      const [row] = await query<Row>('rowAt', name, offset, Math.min(length, READ_BYTES_MAX));
      if (row === undefined) return undefined;
      const { start, stop, data } = row;
      return row.isPointer ? { start, stop, key: data.toString() } : { start, stop, data };
    },
    link: (name, pointer, tail) => change('link', name, ...valuesOf(pointer), tail),
    moveOut: (name, pointer) => change('moveOut', name, ...valuesOf(pointer)),
    pack: ({ partition, firstLsn, lastLsn, data }) => change('pack', partition, firstLsn, lastLsn, data),
    inlineRows: (bytesMin) => query<InlineRow>('inlineRows', bytesMin),
    keys: async () => (await query<{ data: Buffer }>('keys')).map(({ data }) => data.toString()),
    heldBytes: async () => (await query<{ bytes: number }>('heldBytes'))[0]?.bytes ?? 0,
  };
}

function valuesOf({ start, stop, key }: Pointer): [number, number, Buffer] {
  assert(stop - start > KEY_BYTES_MAX, 'an object is longer than any key, which tells its row from others');
  return [start, stop, Buffer.from(key)];
}
