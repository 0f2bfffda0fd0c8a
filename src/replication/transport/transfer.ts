/**
 * Requests for bulk data, on a channel of their own to the replication listener. A frame is lane 2, a request
 * number u32 and a body: JSON in a request, bytes in its response. Requests must be idempotent, since frames
 * may be duplicated or reordered.
 */
import type { Cancel, Channel, Network, Runtime } from '../../runtime/index.ts';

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

/** The response frame to a request frame. */
export async function answerTransfer(frame: Buffer, handler: TransferHandler): Promise<Buffer> {
  const body = await handler(JSON.parse(frame.toString('utf8', HEAD_BYTES)));
  return Buffer.concat([frame.subarray(0, HEAD_BYTES), body]);
}

/** The requesting end of one channel. Requests may be pipelined. */
export class TransferClient<Request = never> {
  readonly #runtime: Pick<Runtime, 'after'>;
  readonly #connected: Promise<void>;
  readonly #pending = new Map<number, { resolve(body: Buffer): void; reject(error: Error): void }>();
  #channel: Channel | undefined;
  #cancelTimeout: Cancel | undefined;
  #requests = 0;
  #isClosed = false;

  constructor(runtime: Pick<Runtime, 'after'>, network: Network, address: string) {
    this.#runtime = runtime;
    this.#connected = this.#connect(network, address).catch(() => this.close());
  }

  async #connect(network: Network, address: string): Promise<void> {
    const channel = await network.connect(address);
    this.#channel = channel;
    channel.onClose(() => this.close());
    channel.onFrame((frame) => this.#receive(frame));
    if (this.#isClosed) channel.close();
  }

  /** Rejects with TransferError. The caller may abandon the promise. */
  ask(request: Request): Promise<Buffer> {
    const number = ++this.#requests;
    const response = new Promise<Buffer>((resolve, reject) => this.#pending.set(number, { resolve, reject }));
    response.catch(() => undefined);
    const head = Buffer.alloc(HEAD_BYTES, LANE_TRANSFER);
    head.writeUInt32BE(number, 1);
    void this.#connected.then(() =>
      this.#channel?.send(Buffer.concat([head, Buffer.from(JSON.stringify(request))])),
    );
    if (this.#isClosed) this.close();
    // A further request must not restart the timeout of a silent peer.
    else if (this.#pending.size === 1) this.#restartTimeout();
    return response;
  }

  #receive(frame: Buffer): void {
    if (!isTransferFrame(frame)) return;
    const number = frame.readUInt32BE(1);
    this.#pending.get(number)?.resolve(frame.subarray(HEAD_BYTES));
    this.#pending.delete(number);
    this.#restartTimeout();
  }

  /** The timeout does not fire while a long frame is still arriving. */
  #restartTimeout(): void {
    this.#cancelTimeout?.();
    if (this.#pending.size === 0) return;
    const arrived = () => this.#channel?.arrivingBytes ?? 0;
    const before = arrived();
    this.#cancelTimeout = this.#runtime.after(SILENCE_MS, () =>
      arrived() === before ? this.close() : this.#restartTimeout(),
    );
  }

  close(): void {
    const wasOpen = !this.#isClosed;
    this.#isClosed = true;
    this.#cancelTimeout?.();
    if (wasOpen) this.#channel?.close();
    for (const { reject } of this.#pending.values())
      reject(new TransferError('the transfer was interrupted'));
    this.#pending.clear();
  }
}
