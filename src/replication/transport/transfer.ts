/**
 * Requests for bulk data, on a channel of their own to the replication listener. A frame is lane 2, a request
 * number u32 and a body: JSON in a request, bytes in its response. Requests must be idempotent, since frames
 * may be duplicated or reordered.
 */
import {
  type CallEncoding,
  Caller,
  type Cancel,
  type Channel,
  type Network,
  type Runtime,
} from '../../runtime/index.ts';

const LANE_TRANSFER = 2;
const HEAD_BYTES = 5;
const SILENCE_MS = 5_000;

/** Answers one request. A rejection closes the channel. */
export type TransferHandler = (request: unknown) => Promise<Uint8Array>;

/** The connection failed, closed or timed out. */
export class TransferError extends Error {
  override name = 'TransferError';
}

export function isTransferFrame(frame: Uint8Array): boolean {
  return frame[0] === LANE_TRANSFER && frame.length >= HEAD_BYTES;
}

/** The response frame to a request frame. Each body awaits `turn`, since several are read at once. */
export async function answerTransfer(
  frame: Buffer,
  handler: TransferHandler,
  turn: () => Promise<void>,
): Promise<Buffer> {
  const body = await handler(JSON.parse(frame.toString('utf8', HEAD_BYTES)));
  await turn();
  return Buffer.concat([frame.subarray(0, HEAD_BYTES), body]);
}

const TRANSFER_CALLS: CallEncoding = {
  encode({ id, question }) {
    const head = Buffer.alloc(HEAD_BYTES, LANE_TRANSFER);
    head.writeUInt32BE(id, 1);
    return Buffer.concat([head, Buffer.from(JSON.stringify(question))]);
  },
  decode: (frame) =>
    isTransferFrame(frame) ? { id: frame.readUInt32BE(1), answer: frame.subarray(HEAD_BYTES) } : [],
};

/** The requesting end of one channel. Requests may be pipelined, and time out only if the peer is silent. */
export class TransferClient<Request = never> {
  readonly #runtime: Pick<Runtime, 'after'>;
  /** Undefined if the client was closed before it had a connection. */
  readonly #connected: Promise<Caller | undefined>;
  #giveUp: () => void = () => undefined;
  #channel: Channel | undefined;
  #cancelTimeout: Cancel | undefined;
  #pendingCount = 0;
  #isClosed = false;

  constructor(runtime: Pick<Runtime, 'after'>, network: Network, address: string) {
    this.#runtime = runtime;
    this.#connected = new Promise((resolve) => {
      this.#giveUp = () => resolve(undefined);
      const begin = (channel: Channel): void => {
        const caller = new Caller({ runtime, channel, encoding: TRANSFER_CALLS });
        this.#channel = channel;
        this.#giveUp = () => caller.close();
        resolve(caller);
        if (this.#isClosed) caller.close();
      };
      network.connect(address).then(begin, () => this.close());
    });
  }

  /** Rejects with TransferError. The caller may abandon the promise. */
  ask(request: Request): Promise<Buffer> {
    // A further request must not restart the timeout of a silent peer.
    if (++this.#pendingCount === 1) this.#restartTimeout();
    const response = this.#connected
      .then((caller) => caller?.call(request).catch(() => undefined))
      .then((body) => {
        this.#pendingCount--;
        this.#restartTimeout();
        if (body === undefined) throw new TransferError('the transfer was interrupted');
        return body as Buffer;
      });
    response.catch(() => undefined);
    return response;
  }

  /** The timeout does not fire while a long frame is still arriving. */
  #restartTimeout(): void {
    this.#cancelTimeout?.();
    if (this.#pendingCount === 0 || this.#isClosed) return;
    const arrived = () => this.#channel?.arrivingBytes ?? 0;
    const before = arrived();
    this.#cancelTimeout = this.#runtime.after(SILENCE_MS, () =>
      arrived() === before ? this.close() : this.#restartTimeout(),
    );
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#cancelTimeout?.();
    this.#giveUp();
  }
}
