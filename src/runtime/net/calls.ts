/**
 * RPC over a channel. Calls (*questions*) are numbered, so their answers may arrive in any order. Values are
 * structured clones; buffers arrive as plain byte arrays. A frame holds one message, or an array of them.
 */
import { deserialize, serialize } from 'node:v8';
import type { Runtime } from '../runtime.ts';
import type { Channel } from './network.ts';
import { Outbox } from './outbox.ts';

interface Question {
  readonly id: number;
  readonly question: unknown;
}

interface Reply {
  readonly id: number;
  readonly answer?: unknown;
  /** In place of an answer that could not be sent. */
  readonly isUnsendable?: true;
}

/**
 * No answer arrived, because the channel closed or the call timed out. The peer may or may not have acted.
 */
export class NoResponseError extends Error {
  override name = 'NoResponseError';
}

/** The question or its answer does not fit into a frame. The channel still works. */
export class UnsendableError extends NoResponseError {}

interface PendingCall {
  settle(answer: unknown): void;
  fail(error?: NoResponseError): void;
}

export class Caller {
  readonly #runtime: Runtime;
  readonly #channel: Channel;
  readonly #pending = new Map<number, PendingCall>();
  readonly #outbox: Outbox<Question> | undefined;
  #lastId = 0;
  #isClosed = false;

  /**
   * Takes over the channel's handlers, and calls `onClosed` when the channel closes. With `isBatching`, the
   * calls of one turn of the event loop share a frame, which older releases cannot read.
   */
  constructor(runtime: Runtime, channel: Channel, onClosed: () => void, isBatching = false) {
    this.#runtime = runtime;
    this.#channel = channel;
    this.#outbox = isBatching
      ? new Outbox(runtime, channel, ({ id }) => this.#failUnsendable(id))
      : undefined;
    const closed = (): void => {
      this.#failAll();
      onClosed();
    };
    channel.onFrame((frame) => {
      const content = read<Reply>(frame);
      if (content === undefined) {
        channel.close();
        closed();
      } else if (Array.isArray(content)) for (const reply of content) this.#receive(reply);
      else this.#receive(content);
    });
    channel.onClose(closed);
  }

  /** @throws NoResponseError after `timeoutMs`, or when the channel closes. */
  call(question: unknown, timeoutMs: number): Promise<unknown> {
    if (this.#isClosed) return Promise.reject(new NoResponseError('the channel is closed'));
    this.#lastId += 1;
    const id = this.#lastId;
    return new Promise((resolve, reject) => {
      const cancelTimer = this.#runtime.after(timeoutMs, () => this.#pending.get(id)?.fail());
      const end = () => {
        cancelTimer();
        this.#pending.delete(id);
      };
      this.#pending.set(id, {
        settle: (answer) => {
          end();
          resolve(answer);
        },
        fail: (error) => {
          end();
          reject(error ?? new NoResponseError(`no answer within ${timeoutMs} ms`));
        },
      });
      if (this.#outbox !== undefined) this.#outbox.post({ id, question });
      else this.#channel.send(serialize({ id, question } satisfies Question));
    });
  }

  close(): void {
    this.#channel.close();
    // Closing a channel notifies only the other end.
    this.#failAll();
  }

  #receive({ id, answer, isUnsendable }: Reply): void {
    if (isUnsendable) this.#failUnsendable(id);
    else this.#pending.get(id)?.settle(answer);
  }

  #failUnsendable(id: number): void {
    this.#pending.get(id)?.fail(new UnsendableError('the call or its answer does not fit into a frame'));
  }

  #failAll(): void {
    this.#isClosed = true;
    for (const { fail } of [...this.#pending.values()]) fail(new NoResponseError('the channel is closed'));
  }
}

/**
 * Answers the questions of a Caller at the other end. `answer` must not reject: failures are answers. With a
 * `runtime`, a Caller that batches gets its answers in batches too.
 */
export function answerCalls(
  channel: Channel,
  answer: (question: unknown) => Promise<unknown>,
  onClosed: () => void = () => undefined,
  runtime?: Pick<Runtime, 'soon'>,
): void {
  const close = (): void => {
    channel.close();
    onClosed();
  };
  const reply = (message: Reply): void => {
    try {
      channel.send(serialize(message));
    } catch {
      // The answer exceeds a frame. Closing fails the call at once.
      close();
    }
  };
  const outbox: Outbox<Reply> | undefined =
    runtime && new Outbox(runtime, channel, ({ id }) => outbox?.post({ id, isUnsendable: true }));
  const replyInBatch = outbox?.post.bind(outbox) ?? reply;
  const serve = ({ id, question }: Question, send: (message: Reply) => void): void =>
    void answer(question).then((given) => send({ id, answer: given }));
  channel.onFrame((frame) => {
    const content = read<Question>(frame);
    if (content === undefined) close();
    else if (Array.isArray(content)) for (const message of content) serve(message, replyInBatch);
    else serve(content, reply);
  });
  channel.onClose(onClosed);
}

/** Undefined for a frame that is not a valid message. The caller then closes the channel. */
function read<T extends Question | Reply>(frame: Buffer): T | T[] | undefined {
  try {
    const content: unknown = deserialize(frame);
    if (!Array.isArray(content)) return isMessage(content) ? (content as T) : undefined;
    // Unlike `every`, this visits the holes of a sparse array.
    return content.findIndex((one) => !isMessage(one)) < 0 ? (content as T[]) : undefined;
  } catch {
    return undefined;
  }
}

/** The id is echoed, so any value but a number could make the answer exceed the size of a frame. */
function isMessage(value: unknown): boolean {
  return typeof value === 'object' && value !== null && 'id' in value && typeof value.id === 'number';
}
