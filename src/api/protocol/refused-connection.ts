/**
 * Tells a MongoDB or Cassandra driver why its connection is not served. The frames are written here so that
 * a refused client does not load the API, and no part of the API reads its input.
 */
import type { Connection, ConnectionHandler } from '../../runtime/index.ts';

const MONGO = { headerBytes: 16, opReply: 1, opQuery: 2004, opMsg: 2013, unauthorized: 13 } as const;
const CQL = { headerBytes: 9, response: 0x80, badCredentials: 0x0100 } as const;
const Bson = { string: 0x02, int32: 0x10 } as const;

/** Answers the first request with an error, and closes the connection. */
export function refuseConnection(
  api: 'mongo' | 'cassandra',
  connection: Connection,
  message: string,
): ConnectionHandler {
  const [{ headerBytes }, errorFor] = api === 'mongo' ? [MONGO, mongoError] : [CQL, cqlError];
  let head = Buffer.alloc(0);
  return {
    onData(data) {
      head = Buffer.concat([head, data.subarray(0, headerBytes)]);
      if (head.length < headerBytes) return;
      connection.write(errorFor(head, Buffer.from(message)));
      connection.close();
    },
    onClose: () => undefined,
  };
}

function mongoError(request: Buffer, message: Buffer): Buffer {
  const name = (type: number, text: string) => Buffer.from(`${String.fromCharCode(type)}${text}\0`);
  const fields = Buffer.concat([
    ...[name(Bson.int32, 'ok'), int32s(0), name(Bson.int32, 'code'), int32s(MONGO.unauthorized)],
    ...[name(Bson.string, 'errmsg'), int32s(message.length + 1), message, Buffer.alloc(2)],
  ]);
  const isQuery = request.readInt32LE(12) === MONGO.opQuery;
  // OP_REPLY: flags, a cursor of 8 bytes, its position and the count. OP_MSG: flags and the section's kind.
  const start = isQuery ? int32s(0, 0, 0, 0, 1) : Buffer.alloc(5);
  const body = Buffer.concat([start, int32s(4 + fields.length), fields]);
  const opCode = isQuery ? MONGO.opReply : MONGO.opMsg;
  return Buffer.concat([int32s(MONGO.headerBytes + body.length, 0, request.readInt32LE(4), opCode), body]);
}

function int32s(...values: readonly number[]): Buffer {
  const bytes = Buffer.alloc(4 * values.length);
  for (const [place, value] of values.entries()) bytes.writeInt32LE(value, 4 * place);
  return bytes;
}

/** The frame has the request's version and stream. The opcode of ERROR is 0. */
function cqlError(request: Buffer, message: Buffer): Buffer {
  const start = Buffer.alloc(CQL.headerBytes + 6);
  start.writeUInt8(request.readUInt8(0) | CQL.response, 0);
  start.writeUInt16BE(request.readUInt16BE(2), 2);
  start.writeUInt32BE(6 + message.length, 5);
  start.writeUInt32BE(CQL.badCredentials, CQL.headerBytes);
  start.writeUInt16BE(message.length, CQL.headerBytes + 4);
  return Buffer.concat([start, message]);
}
