/** A minimal MongoDB client for simulated regions. Commands and replies are relaxed Extended JSON. */
import { createHash, createHmac, pbkdf2Sync } from 'node:crypto';
import {
  decodeDocument,
  encodeDocument,
  parseExtendedJson,
  toExtendedJson,
} from '../../src/api/mongo/index.ts';
import { type ApiEndpoint, KEYS, USER } from './api-deployment.ts';

const BODY_START = 21;

export function messageOf(command: object): Buffer {
  const body = encodeDocument(parseExtendedJson(JSON.stringify({ ...command, $db: command.$db ?? 'mongo' })));
  const message = Buffer.concat([Buffer.alloc(BODY_START), body]);
  message.writeInt32LE(message.length, 0);
  message.writeInt32LE(2013, 12);
  return message;
}

export const replyOf = (message: Buffer) => toExtendedJson(decodeDocument(message, BODY_START));

/** Signs in with SCRAM-SHA-256. `run` rejects with a command's error or first write error. */
export async function connectMongo(endpoint: ApiEndpoint, key = KEYS.primary) {
  const connection = endpoint.connect();
  const run = async (command: object) => {
    const reply = replyOf(await connection.request(messageOf(command)));
    const failure = reply.ok === 1 ? reply.writeErrors?.[0] : reply;
    if (failure !== undefined) throw Object.assign(new Error(failure.errmsg), failure);
    return reply;
  };
  const binary = (text: string) => ({ $binary: { base64: btoa(text), subType: '00' } });
  const hmac = (secret: Buffer, text: string) => createHmac('sha256', secret).update(text).digest();
  const first = `n=${USER},r=nonce`;
  const { payload } = await run({ saslStart: 1, mechanism: 'SCRAM-SHA-256', payload: binary(`n,,${first}`) });
  const challenge = atob(payload.$binary.base64);
  const [nonce, salt, iterations] = challenge.split(',').map((part) => part.slice(2));
  const clientKey = hmac(
    pbkdf2Sync(key, Buffer.from(salt, 'base64'), Number(iterations), 32, 'sha256'),
    'Client Key',
  );
  const final = `c=biws,r=${nonce}`;
  const signature = hmac(createHash('sha256').update(clientKey).digest(), `${first},${challenge},${final}`);
  const proof = Buffer.from(clientKey.map((byte, at) => byte ^ signature[at]));
  await run({ saslContinue: 1, payload: binary(`${final},p=${proof.toString('base64')}`) });
  const find = async (collection: string, options = {}) =>
    (await run({ find: collection, batchSize: 100_000, ...options })).cursor.firstBatch;
  return { connection, run, find };
}
