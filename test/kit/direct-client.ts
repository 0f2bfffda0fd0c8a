/** A client of direct mode that shares no code with the server, and frames recorded from the .NET client. */
import { readFileSync } from 'node:fs';
import { connect } from 'node:tls';

const recording = JSON.parse(
  readFileSync(new URL('../fixtures/direct-frames.json', import.meta.url), 'utf8'),
);
export const RECORDED_AT_MS = Date.parse(recording.recordedAt);
export const ADDRESS_REQUESTS: { target: string; date: string; authorization: string }[] =
  recording.addresses;
export const GREETING = Buffer.from(recording.greeting, 'base64');
export const STEPS: Record<string, Buffer[]> = Object.fromEntries(
  Object.entries(recording.steps).map(([name, frames]) => [
    name,
    frames.map((frame) => Buffer.from(frame, 'base64')),
  ]),
);

const NAMES = {
  0: 'hasBody',
  3: 'continuation',
  4: 'etag',
  12: 'retryAfterMs',
  19: 'lsn',
  20: 'itemCount',
  21: 'charge',
  23: 'owner',
  26: 'quorumLsn',
  28: 'substatus',
  31: 'replicas',
  33: 'range',
  37: 'log',
  48: 'readRegions',
  53: 'requestId',
  58: 'localLsn',
  62: 'session',
  102: 'requiresDistribution',
};

/** The tokens of a head: id, value, and the bytes of the whole token. */
export function* tokensOf(head: Buffer) {
  for (let at = 24; at < head.length;) {
    const type = head[at + 2];
    const lengthBytes = type >= 7 && type <= 12 ? [1, 2, 4][(type - 7) % 3] : 0;
    const size = lengthBytes ? head.readUIntLE(at + 3, lengthBytes) : ([1, 2, 4, 4, 8, 8, 16][type] ?? 8);
    const bytes = head.subarray(at + 3 + lengthBytes, at + 3 + lengthBytes + size);
    let value: unknown = String(bytes);
    if (type <= 5) value = bytes.readUIntLE(0, Math.min(6, size));
    if (type === 14) value = bytes.readDoubleLE();
    yield { id: head.readUInt16LE(at), value, bytes: head.subarray(at, at + 3 + lengthBytes + size) };
    at += 3 + lengthBytes + size;
  }
}

/** A copy of a frame with other tokens: strings, bytes, flags, 32-bit numbers, or undefined for none. */
export function withTokens(frame: Buffer, changes: Record<number, unknown>): Buffer {
  const length = frame.readUInt32LE();
  const kept = [...tokensOf(frame.subarray(0, length))].filter(({ id }) => !(id in changes));
  const added = Object.entries(changes).flatMap(([key, value]) => {
    const id = [Number(key) & 0xff, Number(key) >> 8];
    if (value === undefined) return [];
    if (typeof value === 'boolean') return Buffer.from([...id, 0, Number(value)]);
    if (typeof value === 'number')
      return Buffer.from([...id, 2, ...new Uint8Array(Uint32Array.of(value).buffer)]);
    const text = Buffer.from(value);
    return Buffer.from([
      ...id,
      Buffer.isBuffer(value) ? 11 : 8,
      text.length & 0xff,
      text.length >> 8,
      ...text,
    ]);
  });
  const head = Buffer.concat([frame.subarray(0, 24), ...kept.map(({ bytes }) => bytes), ...added]);
  head.writeUInt32LE(head.length);
  return Buffer.concat([head, frame.subarray(length)]);
}

/** The whole responses in all that a server has sent, without the one to the greeting. */
export function responsesIn(bytes: Buffer) {
  const responses = [];
  let at = bytes.length < 4 ? 0 : bytes.readUInt32LE();
  while (at + 4 <= bytes.length && at + bytes.readUInt32LE(at) <= bytes.length) {
    const head = bytes.subarray(at, at + bytes.readUInt32LE(at));
    const tokens = Object.fromEntries([...tokensOf(head)].map(({ id, value }) => [NAMES[id] ?? id, value]));
    at += head.length;
    let body = Buffer.alloc(0);
    if (tokens.hasBody) {
      if (at + 4 > bytes.length || at + 4 + bytes.readUInt32LE(at) > bytes.length) break;
      body = bytes.subarray(at + 4, at + 4 + bytes.readUInt32LE(at));
      at += 4 + body.length;
    }
    responses.push({ ...tokens, status: head.readUInt32LE(4), activityId: head.subarray(8, 24), head, body });
  }
  return responses;
}

/** A greeted connection that sends one frame at a time. Without a certificate, it accepts any. */
export function connectDirect(endpoint: string, certificatePath: string | undefined) {
  const { hostname: host, port } = new URL(endpoint);
  const trust = certificatePath ? { ca: readFileSync(certificatePath) } : { rejectUnauthorized: false };
  const socket = connect({ host, port: Number(port), ...trust });
  let received = Buffer.alloc(0);
  let sent = 0;
  let check = () => undefined;
  socket.on('error', () => socket.destroy());
  socket.on('data', (chunk) => {
    received = Buffer.concat([received, chunk]);
    check();
  });
  const closed = new Promise((resolve) => socket.once('close', resolve));
  socket.write(GREETING);

  function send(frame: Buffer) {
    const place = sent++;
    socket.write(frame);
    return new Promise((resolve, reject) => {
      check = () => {
        const response = responsesIn(received)[place];
        if (response !== undefined) resolve(response);
      };
      void closed.then(() => reject(new Error('the connection was closed')));
    });
  }

  async function play(frames: Buffer[]) {
    const responses = [];
    for (const frame of frames) responses.push(await send(frame));
    return responses;
  }
  return { socket, closed, send, play };
}
