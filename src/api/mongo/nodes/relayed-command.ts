/** A command on its way to another node or region, and its reply. */
import { type Doc, encodeDocument, isDoc, keyOf, type MaybeValue, type Value } from '../bson/index.ts';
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

export interface RunAnswer extends Pick<Client, 'lastRequest'> {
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
export function vouchedFor({ services, client }: Request): Client {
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
