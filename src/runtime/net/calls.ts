/**
 * The one RPC between regions and nodes. Calls (*questions*) on a channel are numbered, so their answers may
 * arrive in any order, and a repeated question or answer is ignored. A `CallEncoding` writes them into
 * frames.
 */
import type { Runtime } from '../runtime.ts';
import { type CallEncoding, type CallMessage, encodingOf } from './call-encodings.ts';
import type { Channel } from './network.ts';
import { Outbox } from './outbox.ts';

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

export interface CallerOptions {
  readonly runtime: Pick<Runtime, 'after'>;
  /** The caller takes over its handlers. */
  readonly channel: Pick<Channel, 'send' | 'onFrame' | 'onClose' | 'close'>;
  readonly encoding: CallEncoding;
  /** If given, the calls of one turn of the event loop share a frame of `VALUE_CALLS`. */
  readonly batching?: Pick<Runtime, 'soon'> | undefined;
  /** Called when the peer closes the channel, or sends a frame that cannot be read. */
  readonly onClosed?: () => void;
}

export class Caller {
  readonly #options: CallerOptions;
  readonly #pending = new Map<number, PendingCall>();
  readonly #outbox: Outbox | undefined;
  #lastId = 0;
  #isClosed = false;

  constructor(options: CallerOptions) {
    const { channel, encoding, batching, onClosed } = options;
    this.#options = options;
    this.#outbox = batching && new Outbox(batching, channel, ({ id }) => this.#failUnsendable(id));
    const closed = (): void => {
      this.#failAll();
      onClosed?.();
    };
    channel.onFrame((frame) => {
      const content = read(encoding, frame);
      if (content instanceof Error) {
        channel.close();
        closed();
      } else if (isBatch(content)) for (const reply of content) this.#receive(reply);
      else this.#receive(content);
    });
    channel.onClose(closed);
  }

  /** @throws NoResponseError when the channel closes, or after `timeoutMs` if that is given. */
  call(question: unknown, timeoutMs?: number): Promise<unknown> {
    if (this.#isClosed) return Promise.reject(new NoResponseError('the channel is closed'));
    const { runtime, channel, encoding } = this.#options;
    this.#lastId += 1;
    const id = this.#lastId;
    return new Promise((resolve, reject) => {
      const cancelTimer =
        timeoutMs === undefined ? undefined : runtime.after(timeoutMs, () => this.#pending.get(id)?.fail());
      const end = () => {
        cancelTimer?.();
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
      else channel.send(encoding.encode({ id, question }));
    });
  }

  close(): void {
    this.#options.channel.close();
    // Closing a channel notifies only the other end.
    this.#failAll();
  }

  #receive({ id, answer, isUnsendable }: CallMessage): void {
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

export interface AnswerOptions {
  /** If given, a Caller that batches gets its answers in batches too. */
  readonly batching?: Pick<Runtime, 'soon'>;
  readonly onClosed?: () => void;
  /** Reports a frame that cannot be read, because of which the channel is closed. */
  readonly warn?: ((line: string) => void) | undefined;
}

/**
 * Answers the questions of a Caller at the other end, each in the encoding in which it came. `answer` must
 * not reject: failures are answers.
 */
export function answerCalls(
  channel: Channel,
  answer: (question: unknown) => Promise<unknown>,
  { batching, onClosed = () => undefined, warn }: AnswerOptions = {},
): void {
  const close = (): void => {
    channel.close();
    onClosed();
  };
  const outbox: Outbox | undefined =
    batching && new Outbox(batching, channel, ({ id }) => outbox?.post({ id, isUnsendable: true }));
  const isNew = noveltyTest();
  const serve = ({ id, question }: CallMessage, encoding: CallEncoding, batch?: Outbox): void => {
    if (!isNew(id)) return;
    void answer(question).then((given) => {
      if (batch !== undefined) return batch.post({ id, answer: given });
      try {
        channel.send(encoding.encode({ id, answer: given }));
      } catch {
        // The answer exceeds a frame. Closing fails the call at once.
        close();
      }
    });
  };
  channel.onFrame((frame) => {
    const encoding = encodingOf(frame);
    const content = read(encoding, frame);
    if (content instanceof Error) {
      warn?.(`a peer's call cannot be read, so its connection is closed: ${content.message}`);
      close();
    } else if (isBatch(content)) for (const message of content) serve(message, encoding, outbox);
    else serve(content, encoding);
  });
  channel.onClose(onClosed);
}

/** A question that this many later ones have overtaken counts as lost. */
const OVERTAKING_MAX = 65_536;

/** Tells whether a question's number is new. A faulty link repeats and reorders frames. */
function noveltyTest(): (id: number) => boolean {
  let next = 1;
  const early = new Set<number>();
  return (id) => {
    if (id < next || early.has(id)) return false;
    if (id === next) next++;
    else early.add(id);
    if (early.size > OVERTAKING_MAX) next = [...early].reduce((least, one) => Math.min(least, one));
    while (early.delete(next)) next++;
    return true;
  };
}

function read(encoding: CallEncoding, frame: Buffer): CallMessage | readonly CallMessage[] | Error {
  try {
    return encoding.decode(frame);
  } catch (error) {
    return error instanceof Error ? error : new RangeError(String(error));
  }
}

function isBatch(content: CallMessage | readonly CallMessage[]): content is readonly CallMessage[] {
  return Array.isArray(content);
}
