import type { Runtime } from '../runtime.ts';
import { type CallMessage, VALUE_CALLS } from './call-encodings.ts';
import type { Channel } from './network.ts';

/** Below the limit of a channel. */
const FRAME_BYTES_MAX = 1000 << 20;
/** Several messages share a frame only up to this size. */
const SHARED_BYTES_MAX = 60 << 20;

/** Sends the messages of one turn of the event loop as one array, and so with one system call. */
export class Outbox {
  readonly #runtime: Pick<Runtime, 'soon'>;
  readonly #channel: Pick<Channel, 'send'>;
  readonly #onUnsendable: (message: CallMessage) => void;
  readonly #messages: CallMessage[] = [];

  /** `onUnsendable` gets each message that exceeds a frame, or that cannot be encoded. */
  constructor(
    runtime: Pick<Runtime, 'soon'>,
    channel: Pick<Channel, 'send'>,
    onUnsendable: (message: CallMessage) => void,
  ) {
    this.#runtime = runtime;
    this.#channel = channel;
    this.#onUnsendable = onUnsendable;
  }

  post(message: CallMessage): void {
    if (this.#messages.push(message) === 1) this.#runtime.soon(() => this.#send(this.#messages.splice(0)));
  }

  #send(messages: readonly CallMessage[]): void {
    const frame = frameOf(messages);
    if (frame !== undefined) this.#channel.send(frame);
    else if (messages.length > 1) for (const message of messages) this.#send([message]);
    else this.#onUnsendable(messages[0] as CallMessage);
  }
}

/** Undefined if the messages are too large, or nested too deeply. */
function frameOf(messages: readonly CallMessage[]): Uint8Array | undefined {
  try {
    const frame = VALUE_CALLS.encode(messages);
    return frame.length <= (messages.length > 1 ? SHARED_BYTES_MAX : FRAME_BYTES_MAX) ? frame : undefined;
  } catch {
    return undefined;
  }
}
