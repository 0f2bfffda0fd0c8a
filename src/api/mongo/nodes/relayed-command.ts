/** A command on its way to another node or region, and its reply. */
import {
  type Doc,
  decodeDocument,
  encodeDocument,
  isDoc,
  keyOf,
  type MaybeValue,
  type Value,
} from '../bson/index.ts';
import type { Client } from '../client.ts';
import type { Services } from '../operation.ts';

/** A command, and the payload of the OP_MSG that it came in. */
export interface Request {
  readonly services: Services;
  readonly client: Client;
  readonly command: Doc;
  readonly payload: Buffer;
}

/** Another node's reply stays encoded, unless it is an error. */
export type Reply = Doc | Buffer;

export interface RunAnswer {
  readonly lastRequest?: Client['lastRequest'];
  readonly reply: Buffer;
  readonly isError: boolean;
}

export const listOf = (value: MaybeValue): Value[] => (Array.isArray(value) ? value : []);

export function sessionOf(lsid: MaybeValue): string | undefined {
  return isDoc(lsid) ? keyOf(lsid.get('id') ?? null) : undefined;
}

export function payloadOf(command: Doc): Buffer {
  return Buffer.concat([Buffer.of(0), encodeDocument(command)]);
}

/** The client with its rights, but never the key itself. */
export function vouchedFor({ services, client }: Pick<Request, 'services' | 'client'>): Client {
  const { id, host, peer, appName, key, userId, revision = services.engine.account.revision } = client;
  return {
    id,
    host,
    peer,
    appName,
    key: { key: '', isReadOnly: key?.isReadOnly !== false },
    isVouchedFor: true,
    ...(userId !== undefined && { userId, revision }),
  };
}

export function answerOf(reply: Reply, { lastRequest }: Client): RunAnswer {
  if (!(reply instanceof Map)) return { reply, isError: false, lastRequest };
  return { reply: encodeDocument(reply), isError: reply.has('code'), lastRequest };
}

/** Also gives the client the statistics of its last request. */
export function replyOf({ reply, isError, lastRequest }: RunAnswer, client: Client): Reply {
  if (lastRequest !== undefined) client.lastRequest = lastRequest;
  return isError ? decodeDocument(reply) : reply;
}
