/**
 * Tells a client that speaks HTTP/2 to use HTTP/1.1 (RFC 9113, section 7). The refusal waits for the first
 * request: the Rust client falls back only if that request fails, and gives up if the connection ends sooner.
 */
import type { Socket } from 'node:net';

const PREFACE = 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n';
const HEAD_BYTES = 9;
const FRAMES = { headers: 1, resetStream: 3, settings: 4, goAway: 7 } as const;
const HTTP_1_1_REQUIRED = 13;

export function isHttp2Preface(firstBytes: Buffer): boolean {
  return firstBytes.toString('latin1', 0, PREFACE.length) === PREFACE;
}

/** Takes a paused socket whose unread bytes begin with the preface. It keeps no more than a frame's head. */
export function refuseHttp2(socket: Socket): void {
  let skipped = PREFACE.length;
  let head: Buffer = Buffer.alloc(0);
  const onData = (chunk: Buffer) => {
    for (let rest = chunk; rest.length > 0;) {
      const taken = Math.min(rest.length, skipped > 0 ? skipped : HEAD_BYTES - head.length);
      if (skipped > 0) skipped -= taken;
      else head = Buffer.concat([head, rest.subarray(0, taken)]);
      rest = rest.subarray(taken);
      if (head.length < HEAD_BYTES) continue;
      if (head[3] === FRAMES.headers) return refuse(head.readUInt32BE(5));
      skipped = head.readUIntBE(0, 3);
      head = Buffer.alloc(0);
    }
  };
  const refuse = (stream: number) => {
    // The socket goes on reading, because closing it with unread bytes would reset the connection.
    socket.off('data', onData);
    const reset = frameOf(FRAMES.resetStream, stream, [HTTP_1_1_REQUIRED]);
    socket.end(Buffer.concat([reset, frameOf(FRAMES.goAway, 0, [stream, HTTP_1_1_REQUIRED])]));
  };
  socket.on('error', () => socket.destroy());
  socket.once('end', () => socket.destroy());
  socket.write(frameOf(FRAMES.settings, 0, []));
  socket.on('data', onData).resume();
}

function frameOf(type: number, stream: number, words: readonly number[]): Buffer {
  const frame = Buffer.alloc(HEAD_BYTES + 4 * words.length);
  frame.writeUIntBE(4 * words.length, 0, 3);
  frame.writeUInt8(type, 3);
  frame.writeUInt32BE(stream, 5);
  for (const [index, word] of words.entries()) frame.writeUInt32BE(word, HEAD_BYTES + 4 * index);
  return frame;
}
