// One connection to a MongoDB server. The official driver would cost more than the servers that are measured.
import { createHash, createHmac, pbkdf2Sync } from 'node:crypto';
import { once } from 'node:events';
import { connect } from 'node:net';
import { BSON } from '../../conformance/harness/mongo-servers.mjs';

const OP_MSG = 2013;
const BODY_START = 21;

/** @param {object} command */
export function messageOf(command) {
  const message = Buffer.concat([Buffer.alloc(BODY_START), BSON.serialize(command)]);
  message.writeInt32LE(message.length, 0);
  message.writeInt32LE(OP_MSG, 12);
  return message;
}

/** @param {Buffer} message */
export const replyOf = (message) => BSON.deserialize(message.subarray(BODY_START));

/** Returns `{ send(message, onReply), close() }`, for one request at a time. @param {string} uri */
export async function openMongoLine(uri) {
  const { hostname, port, username, password } = new URL(uri);
  const socket = connect(Number(port), hostname).setNoDelay(true);
  let [pending, onReply] = [];
  socket.on('data', (chunk) => {
    const message = pending ? Buffer.concat([pending, chunk]) : chunk;
    pending = message.length < 4 || message.length < message.readInt32LE(0) ? message : undefined;
    if (pending === undefined) onReply(message);
  });
  await once(socket, 'connect');
  const send = (message, answered) => {
    onReply = answered;
    socket.write(message);
  };
  const run = (command) => new Promise((resolve) => send(messageOf({ ...command, $db: 'admin' }), resolve));
  if (username) await signIn((command) => run(command).then(replyOf), username, decodeURIComponent(password));
  return { send, close: () => socket.destroy() };
}

/** RFC 7677. */
async function signIn(run, user, password) {
  const hmac = (secret, text) => createHmac('sha256', secret).update(text).digest();
  const first = `n=${user},r=bench`;
  const options = { skipEmptyExchange: true };
  const begun = await run({
    saslStart: 1,
    mechanism: 'SCRAM-SHA-256',
    options,
    payload: Buffer.from(`n,,${first}`),
  });
  const challenge = begun.payload.toString();
  const [nonce, salt, iterations] = challenge.split(',').map((part) => part.slice(2));
  const key = hmac(
    pbkdf2Sync(password, Buffer.from(salt, 'base64'), +iterations, 32, 'sha256'),
    'Client Key',
  );
  const final = `c=biws,r=${nonce}`;
  const signature = hmac(createHash('sha256').update(key).digest(), `${first},${challenge},${final}`);
  const proof = Buffer.from(key.map((byte, at) => byte ^ signature[at])).toString('base64');
  const { conversationId } = begun;
  const { ok, errmsg } = await run({
    saslContinue: 1,
    conversationId,
    payload: Buffer.from(`${final},p=${proof}`),
  });
  if (ok !== 1) throw new Error(errmsg);
}
