// The connections of top-rate.mjs to each kind of server. A line is `{ send(n, stamp, answered), close() }`: it reads
// the item `n`, or with a `stamp` upserts a new version, and calls `answered` with whether that succeeded.
import { Connection } from '../lib/connection.mjs';
import { messageOf, openMongoLine } from '../lib/mongo-line.mjs';
import { idOf, variedText } from '../lib/requests.mjs';
import { SqlClient } from '../lib/sql-client.mjs';
import { makeContainer, makeDatabase, requestBytes } from '../lib/wire.mjs';

const STAMP = '@@@@@@@@@';
const textOf = (n, stamp = STAMP) => variedText(n, 1_000).replace('customer', stamp);

/** Builds all requests in advance. A write then changes only its stamp. Keeps no object for each item. */
function readyRequests(items, readOf, writeOf) {
  const pack = (requestOf) => {
    const starts = new Uint32Array(items + 1);
    const all = Array.from({ length: items }, (_, n) => requestOf(n));
    for (const [n, { length }] of all.entries()) starts[n + 1] = starts[n] + length;
    const bytes = Buffer.concat(all);
    return (n) => bytes.subarray(starts[n], starts[n + 1]);
  };
  const [read, write] = [pack(readOf), pack(writeOf)];
  const stampAt = write(0).indexOf(STAMP);
  return (n, stamp) => {
    if (stamp === undefined) return read(n);
    const request = Buffer.from(write(n));
    request.latin1Write(stamp, request.indexOf(STAMP, stampAt - STAMP.length));
    return request;
  };
}

/** Returns the function that opens a line. A signature is valid for 15 minutes. */
export async function noSqlLines({ port }, items) {
  await makeDatabase(port);
  const client = new SqlClient(port, await makeContainer(port, 'mixed'));
  const requestOf = readyRequests(
    items,
    (n) => requestBytes(client.readRequest(n)),
    (n) => requestBytes(client.writeRequest(n, textOf(n), true)),
  );
  return async () => {
    let onAnswer;
    const fail = (error) => {
      throw error;
    };
    const connection = new Connection(port, (status) => onAnswer(status < 300), fail);
    await connection.ready;
    const send = (n, stamp, answered) => {
      onAnswer = answered;
      connection.send(requestOf(n, stamp));
    };
    return { send, close: () => connection.close() };
  };
}

export function mongoLines(uri, items) {
  const writeConcern = { w: 1, j: true };
  const updateOf = (n) => {
    const { id: _id, ...u } = JSON.parse(textOf(n));
    return { q: { _id }, u, upsert: true };
  };
  const requestOf = readyRequests(
    items,
    (n) => messageOf({ find: 'mixed', filter: { _id: idOf(n) }, limit: 1, singleBatch: true, $db: 'bench' }),
    (n) => messageOf({ update: 'mixed', updates: [updateOf(n)], writeConcern, $db: 'bench' }),
  );
  return async () => {
    const line = await openMongoLine(uri);
    const send = (n, stamp, answered) =>
      line.send(requestOf(n, stamp), (reply) =>
        answered(stamp === undefined ? reply.includes('filler') : !reply.includes('errmsg')),
      );
    return { send, close: line.close };
  };
}

export async function postgresLines(postgres) {
  await postgres.query('CREATE TABLE items (id text PRIMARY KEY, doc jsonb NOT NULL)');
  const upsert =
    'INSERT INTO items VALUES ($1, $2) ON CONFLICT (id) DO UPDATE SET doc = excluded.doc RETURNING id';
  const send = (n, stamp, answered) => {
    const asked = stamp
      ? postgres.query(upsert, [idOf(n), textOf(n, stamp)])
      : postgres.query('SELECT doc FROM items WHERE id = $1', [idOf(n)]);
    void asked.then((rows) => answered(rows.length === 1));
  };
  return async () => ({ send, close: () => undefined });
}
