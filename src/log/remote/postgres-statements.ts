/**
 * The tables and statements of the log in PostgreSQL. `$1` is the stream.
 *
 * - `orrery_stream` has a row for each log (*stream*), with its leader. Every commit replaces that row by
 *   compare-and-swap on `seq` and `claim`.
 * - `orrery_extent` says where the log of each partition (`part`) begins.
 * - `orrery_batch` holds the entries, several in a row. A negative `part` marks a slice of a large batch.
 * - `orrery_blob` holds the checkpoints.
 */
import { SETTINGS } from './postgres-durability.ts';

export const HAS_SCHEMA = {
  text: `SELECT to_regclass('orrery_stream') IS NOT NULL AS found, ${SETTINGS},
    (SELECT relreplident = 'f' FROM pg_class WHERE oid = to_regclass('orrery_blob')) AS identified`,
};

/** The table has no key. Without this, a publication for logical replication would forbid deletes. */
export const IDENTIFY_BLOBS = { text: 'ALTER TABLE orrery_blob REPLICA IDENTITY FULL' };

/** One transaction. The unique key on `claim` makes a claim conflict with the lock that blob writes take. */
export const CREATE_SCHEMA = {
  text: `
    CREATE TABLE orrery_stream (
      id serial PRIMARY KEY, name text NOT NULL UNIQUE, identity text NOT NULL,
      term bigint NOT NULL DEFAULT 0, seq bigint NOT NULL DEFAULT 0,
      claim text NOT NULL DEFAULT '', owner text NOT NULL DEFAULT '', UNIQUE (id, claim)
    ) WITH (fillfactor = 20);
    CREATE TABLE orrery_extent (
      stream int, part bigint, head bigint NOT NULL, dropped boolean NOT NULL, PRIMARY KEY (stream, part));
    CREATE TABLE orrery_batch (
      stream int, part bigint, first_lsn bigint NOT NULL, last_lsn bigint, data bytea NOT NULL,
      PRIMARY KEY (stream, part, last_lsn)
    ) WITH (toast_tuple_target = 8160);
    CREATE TABLE orrery_blob (
      stream int NOT NULL, name text NOT NULL, start bigint NOT NULL, stop bigint NOT NULL, data bytea);
    CREATE INDEX ON orrery_blob (stream, name, stop);
    ${IDENTIFY_BLOBS.text};
    ALTER TABLE orrery_batch ALTER data SET STORAGE EXTERNAL;
    ALTER TABLE orrery_blob ALTER data SET STORAGE EXTERNAL`,
};

export const CREATE_STREAM = {
  name: 'create-stream',
  text: 'INSERT INTO orrery_stream (name, identity) VALUES ($1, $2) ON CONFLICT DO NOTHING',
};

const HEAD = `json_build_object(
  'identity', identity, 'term', term, 'seq', seq, 'claim', claim, 'owner', owner) AS head`;

export const PEEK = {
  name: 'peek',
  text: `SELECT id, ${HEAD}, ${SETTINGS} FROM orrery_stream WHERE name = $1`,
};

export const SNAPSHOT = {
  name: 'snapshot',
  text: `
    SELECT ${HEAD}, (
      SELECT coalesce(json_agg(json_build_object(
        'partition', part, 'head', head, 'isDropped', dropped, 'lastLsn', (
          SELECT coalesce(max(last_lsn), 0) FROM orrery_batch b WHERE b.stream = $1 AND b.part = e.part)
      )), '[]') FROM orrery_extent e WHERE stream = $1
    ) AS extents FROM orrery_stream WHERE id = $1`,
};

/** Every insert selects from `swapped`, so a stale leader writes nothing. */
const SWAPPED = `WITH swapped AS (
  UPDATE orrery_stream SET term = $4, seq = $5, claim = $6, owner = $7
  WHERE id = $1 AND seq = $2 AND claim = $3 RETURNING id)`;

/** The common group: one batch, no extent. */
export const SWAP_ONE = {
  name: 'swap-one',
  text: `${SWAPPED} INSERT INTO orrery_batch SELECT id, $8, $9, $10, $11 FROM swapped RETURNING ${SETTINGS}`,
};

/** The batches are slices of one parameter, because the driver would send an array of them as hex. */
export const SWAP = {
  name: 'swap',
  text: `${SWAPPED},
    batches AS (
      INSERT INTO orrery_batch SELECT id, part, first, last, substring($8::bytea FROM start + 1 FOR size)
      FROM swapped, json_to_recordset($9) AS b(part bigint, first bigint, last bigint, start int, size int)),
    extents AS (
      INSERT INTO orrery_extent SELECT id, e.*
      FROM swapped, json_to_recordset($10) AS e(partition bigint, head bigint, "isDropped" boolean)
      ON CONFLICT (stream, part) DO UPDATE SET head = excluded.head, dropped = excluded.dropped)
    SELECT ${SETTINGS} FROM swapped`,
};

/** The driver reads only text, and base64 is a third shorter than the hexadecimal form of a `bytea`. */
export const READ = {
  name: 'read',
  text: `
    SELECT first_lsn::float8 AS "firstLsn", last_lsn::float8 AS "lastLsn", encode(data, 'base64') AS base64
    FROM (
      SELECT *, sum(length(data)) OVER (ORDER BY last_lsn ROWS UNBOUNDED PRECEDING) - length(data) AS before
      FROM orrery_batch WHERE stream = $1 AND part = $2 AND last_lsn >= $3 ORDER BY last_lsn LIMIT $4
    ) b WHERE before <= $5::float8 ORDER BY last_lsn`,
};

/** See postgres-slices.ts. */
export const READ_SLICES = {
  name: 'read-slices',
  text: `
    SELECT data FROM orrery_batch WHERE stream = $1 AND part = $2 AND last_lsn BETWEEN $3 AND $4
    ORDER BY last_lsn LIMIT 8`,
};

/** Also deletes the slices of a leader that did not get to write their reference. Returns as `PURGE`. */
export const PURGE_SLICES = {
  name: 'purge-slices',
  text: `
    WITH deleted AS (
      DELETE FROM orrery_batch WHERE ctid = ANY (ARRAY (
        SELECT b.ctid FROM orrery_extent e JOIN orrery_batch b ON b.stream = $1 AND b.part = -1 - e.part
        WHERE e.stream = $1 AND b.part < 0 AND b.first_lsn < e.head LIMIT 16)) RETURNING length(data))
    SELECT sum(length)::float8 AS bytes FROM deleted HAVING count(*) > 0`,
};

/** Returns a row with the deleted bytes, if it deleted anything. */
export const PURGE = {
  name: 'purge',
  text: `
    WITH deleted AS (
      DELETE FROM orrery_batch WHERE ctid = ANY (ARRAY (
        SELECT b.ctid FROM orrery_extent e, LATERAL (
          SELECT ctid FROM orrery_batch WHERE stream = $1 AND part = e.part AND last_lsn < e.head
          ORDER BY last_lsn LIMIT 500) b
        WHERE e.stream = $1 AND e.head > 1 LIMIT 500)) RETURNING length(data))
    SELECT sum(length)::float8 AS bytes FROM deleted HAVING count(*) > 0`,
};

export const TABLE_BYTES = {
  name: 'table-bytes',
  text: `SELECT pg_total_relation_size('orrery_batch')::float8 AS bytes`,
};

/** Skips a table that another session vacuums or another role owns. Truncation would block commits. */
export const VACUUM = { text: 'VACUUM (SKIP_LOCKED, TRUNCATE false) orrery_batch' };

/**
 * A role without `pg_read_all_stats` sees no `state`, and so also counts a standby that is catching up.
 * Other databases and vacuum hold back no pruning; a standby with `hot_standby_feedback` does.
 */
export const HEALTH = {
  name: 'health',
  text: `
    SELECT (
      SELECT count(*)::int FROM pg_stat_replication WHERE coalesce(state, 'streaming') = 'streaming'
        AND pid NOT IN (SELECT pid FROM pg_stat_activity WHERE datid IS NOT NULL)
    ) AS "streamingStandbys", greatest(0, (
      SELECT max(age(backend_xmin)) FROM pg_stat_activity
      WHERE coalesce(datname, current_database()) = current_database()
        AND pid NOT IN (SELECT pid FROM pg_stat_progress_vacuum)
    ), (SELECT max(age(xmin)) FROM pg_replication_slots)) AS "snapshotAge",
    current_setting('orrery.zone', true) AS zone,
    current_setting('orrery.member_zones', true) AS "memberZones",
    current_setting('synchronous_standby_names') AS standbys`,
};
