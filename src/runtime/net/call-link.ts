/**
 * Calls in both directions between two processes of one release. The messages of one turn of the event loop
 * share a frame, and so a system call. Values are structured clones. A call has no timeout.
 */
import { deserialize, serialize } from 'node:v8';
import type { Runtime } from '../runtime.ts';
import type { Channel } from './network.ts';

/** A question has a positive id, and its answer the negative of it. */
type Message = readonly [id: number, value: unknown];

/** Below the limit of a channel. */
const FRAME_BYTES_MAX = 1000 << 20;
/** Several messages share a frame only up to this size. */
const SHARED_BYTES_MAX = 60 << 20;

export interface CallLinkOptions<Q, A> {
  readonly runtime: Pick<Runtime, 'soon'>;
  readonly channel: Channel;
  /** Must not reject. */
  readonly serve: (question: Q) => Promise<A>;
  /** The answer if the channel closes, or if a message exceeds a frame. */
  readonly noAnswer: A;
}

export class CallLink<Q, A> {
  isClosed = false;
  readonly #options: CallLinkOptions<Q, A>;
  readonly #pending = new Map<number, (answer: A) => void>();
  readonly #outbox: Message[] = [];
  #lastId = 0;

  /** Takes over the channel's handlers. */
  constructor(options: CallLinkOptions<Q, A>) {
    const { channel, serve, noAnswer } = options;
    this.#options = options;
    channel.onFrame((frame) => {
      for (const [id, value] of deserialize(frame) as Message[]) {
        if (id < 0) this.#settle(-id, value as A);
        else void serve(value as Q).then((answer) => this.#post([-id, answer]));
      }
    });
    channel.onClose(() => {
      this.isClosed = true;
      for (const id of this.#pending.keys()) this.#settle(id, noAnswer);
    });
  }

  /** Never rejects. */
  call(question: Q): Promise<A> {
    if (this.isClosed) return Promise.resolve(this.#options.noAnswer);
    return new Promise((resolve) => {
      this.#pending.set(++this.#lastId, resolve);
      this.#post([this.#lastId, question]);
    });
  }

  #settle(id: number, answer: A): void {
    this.#pending.get(id)?.(answer);
    this.#pending.delete(id);
  }

  #post(message: Message): void {
    if (this.#outbox.push(message) === 1)
      this.#options.runtime.soon(() => this.#send(this.#outbox.splice(0)));
  }

  #send(messages: readonly Message[]): void {
    const { channel, noAnswer } = this.#options;
    const frame = frameOf(messages);
    const [id] = messages[0] as Message;
    if (frame !== undefined) channel.send(frame);
    else if (messages.length > 1) for (const message of messages) this.#send([message]);
    else if (id < 0) this.#send([[id, noAnswer]]);
    else this.#settle(id, noAnswer);
  }
}

/** Undefined if the messages are too large, or nested too deeply. */
function frameOf(messages: readonly Message[]): Buffer | undefined {
  try {
    const frame = serialize(messages);
    return frame.length <= (messages.length > 1 ? SHARED_BYTES_MAX : FRAME_BYTES_MAX) ? frame : undefined;
  } catch {
    return undefined;
  }
}
