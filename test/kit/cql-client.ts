/** A minimal client of the CQL native protocol, for simulated regions. */
import { type ApiEndpoint, KEYS, USER } from './api-deployment.ts';

export const CREATE_KEYSPACE = "CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy'}";

/** Data with a length prefix of `size` bytes. */
export function sized(size: number, data: string | Uint8Array): Buffer {
  const bytes = Buffer.concat([Buffer.alloc(size), Buffer.from(data)]);
  bytes.writeUIntBE(bytes.length - size, 0, size);
  return bytes;
}

export function frame(opcode: number, ...parts: Uint8Array[]): Buffer {
  return Buffer.concat([Buffer.of(4, 0, 0, 1, opcode), sized(4, Buffer.concat(parts))]);
}

/** A QUERY at LOCAL_QUORUM. */
export function queryFrame(text: string, values: Uint8Array[] = []): Buffer {
  return frame(
    7,
    sized(4, text),
    Buffer.of(0, 6, 1, 0, values.length),
    ...values.map((value) => sized(4, value)),
  );
}

/** Undefined unless the response is an ERROR. */
export const errorCodeOf = (response: Buffer) => (response[4] === 0 ? response.readInt32BE(9) : undefined);

export function startupFrame(options: Record<string, string> = {}): Buffer {
  const entries = Object.entries({ CQL_VERSION: '3.0.0', ...options });
  return frame(1, Buffer.of(0, entries.length), ...entries.flat().map((text) => sized(2, text)));
}

/** The frame with the version byte of protocol 5. */
export const inVersion5 = (data: Buffer) => Buffer.from(data).fill(5, 0, 1);

export async function signIn(
  endpoint: ApiEndpoint,
  key = KEYS.primary,
  options?: Record<string, string>,
  user = USER,
) {
  const connection = endpoint.connect();
  await connection.request(startupFrame(options));
  await connection.request(frame(0x0f, sized(4, `\0${user}\0${key}`)));
  return connection;
}

/** All pages of a statement in keyspace `ks`, each row as an array. */
export async function cqlRows(endpoint: ApiEndpoint, text: string) {
  const rows = [];
  let continuation: string | undefined;
  do {
    const page = await endpoint.runStatement({ database: 'ks', container: '', text, continuation });
    rows.push(...page.rows.map(Object.values));
    continuation = page.continuation;
  } while (continuation);
  return rows;
}
