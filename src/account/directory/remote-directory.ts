import { assert, ByteReader, ByteWriter } from '../../base/index.ts';
import { DatabaseError, type ErrorCode } from '../../errors/index.ts';
import {
  type CallEncoding,
  Caller,
  type CallerOptions,
  type Channel,
  NoResponseError,
  type Runtime,
} from '../../runtime/index.ts';
import { AccountView } from '../account-view.ts';
import type { Command, CommandResult } from '../commands/command.ts';
import type { AccountState } from '../state.ts';
import { type AccountChange, withChanges } from './account-change.ts';
import type { Directory } from './directory.ts';

/**
 * Gives another process access to the directory over a channel. The server sends the whole state once and
 * then each change; the client sends commands. A change is sent before the reply to the command that made it,
 * so a process always reads its own writes.
 *
 * The client lasts as long as its channel. When that closes, commands in flight fail with `RequestTimeout`
 * (their outcome is unknown), later ones with `ServiceUnavailable`, and the state stays frozen. To continue,
 * connect again.
 *
 * A frame is: kind, sequence number, JSON. Each side numbers its frames from 1, because a faulty link may
 * repeat a frame, which is skipped, or lose one, which closes the channel.
 */
const KIND_STATE_PART = 1;
const KIND_CHANGE = 2;
const KIND_ANSWER = 3;
const KIND_COMMAND = 4;

const PART_CHARS_MAX = 4 * 1024 * 1024;
const TIMEOUT_MS = 30_000;
const LOST_FRAME = 'a frame from the account directory was lost';

/** A slice of the state's JSON, itself wrapped as JSON text. */
interface StatePart {
  readonly text: string;
  readonly isLast: boolean;
}

interface Reply {
  readonly id: number;
  readonly result?: unknown;
  readonly error?: {
    readonly code: ErrorCode;
    readonly message: string;
    readonly retryAfterMs?: number | undefined;
    readonly additionalInfo?: string | undefined;
  };
}

interface Question {
  readonly id: number;
  readonly command: Command;
}

/** Numbers outgoing frames, and checks the numbers of incoming ones. */
class NumberedFrames {
  readonly #channel: Channel;
  #sent = 0;
  #received = 0;

  constructor(channel: Channel) {
    this.#channel = channel;
  }

  /** Calls `onGap` when a frame was lost or damaged, and delivers no further frames. */
  receive(onFrame: (kind: number, body: Buffer) => void, onGap: () => void): void {
    let isBroken = false;
    this.#channel.onFrame((frame) => {
      if (isBroken) return;
      const read = readFrame(frame);
      if (read !== undefined && read.sequence <= this.#received) return;
      if (read?.sequence !== this.#received + 1) {
        isBroken = true;
        onGap();
        return;
      }
      this.#received = read.sequence;
      onFrame(read.kind, read.body);
    });
  }

  send(kind: number, bytes: Uint8Array): void {
    this.#sent += 1;
    this.#channel.send(new ByteWriter(bytes.length + 16).u8(kind).uint(this.#sent).raw(bytes).finish());
  }
}

/** Undefined for a malformed frame: any program on this machine can write to the port. */
function readFrame(frame: Buffer): { kind: number; sequence: number; body: Buffer } | undefined {
  try {
    const reader = new ByteReader(frame);
    return { kind: reader.u8(), sequence: reader.uint(), body: reader.rest() };
  } catch {
    return undefined;
  }
}

function jsonOf(body: unknown): Buffer {
  return Buffer.from(JSON.stringify(body));
}

/** Undefined for a damaged body. */
function parsed<T>(body: Buffer): T | undefined {
  try {
    return (JSON.parse(body.toString()) as T | null) ?? undefined;
  } catch {
    return undefined;
  }
}

/**
 * Serves `directory` to the process at the other end. Returns a function that stops serving, and leaves the
 * directory open. `beforeReply` gets a successful command and the state before it, and may delay the reply.
 */
export function serveDirectory(
  directory: Directory,
  channel: Channel,
  beforeReply?: (before: AccountState, command: Command) => Promise<void>,
): () => void {
  const frames = new NumberedFrames(channel);

  async function answer({ id, command }: Question): Promise<void> {
    try {
      const before = directory.state;
      const result = await directory.execute(command);
      if (beforeReply !== undefined) await beforeReply(before, command);
      frames.send(KIND_ANSWER, jsonOf({ id, result } satisfies Reply));
    } catch (error) {
      frames.send(KIND_ANSWER, jsonOf({ id, error: describe(error) } satisfies Reply));
    }
  }

  const text = JSON.stringify(directory.state);
  for (let start = 0; start < text.length; start += PART_CHARS_MAX) {
    const end = start + PART_CHARS_MAX;
    const part: StatePart = { text: text.slice(start, end), isLast: end >= text.length };
    frames.send(KIND_STATE_PART, jsonOf(part));
  }
  const remove = directory.onChange((_state, _previous, change) => frames.send(KIND_CHANGE, jsonOf(change)));
  const stop = () => {
    remove();
    channel.close();
  };
  channel.onClose(remove);
  void directory.closed.then(stop);
  frames.receive((kind, body) => {
    const question = parsed<Question>(body);
    if (kind === KIND_COMMAND && typeof question?.id === 'number') void answer(question);
    else stop();
  }, stop);
  return stop;
}

function describe(error: unknown): NonNullable<Reply['error']> {
  if (!(error instanceof DatabaseError)) {
    return { code: 'InternalServerError', message: 'The account directory failed.' };
  }
  const { code, message, retryAfterMs, additionalInfo } = error;
  return { code, message, retryAfterMs, additionalInfo };
}

export interface ConnectOptions {
  readonly runtime: Pick<Runtime, 'after'>;
  readonly channel: Channel;
  /** The timeout for the initial state, and for the reply to each command. */
  readonly timeoutMs?: number;
}

/**
 * Connects to `serveDirectory` at the other end, and resolves once the state has arrived. Rejects with
 * DatabaseError `ServiceUnavailable` if the channel closes or the timeout passes first.
 */
export function connectDirectory(options: ConnectOptions): Promise<Directory> {
  const { runtime, channel, timeoutMs = TIMEOUT_MS } = options;
  return new Promise((resolve, reject) => {
    const frames = new NumberedFrames(channel);
    const parts: string[] = [];
    let directory: RemoteDirectory | undefined;
    // A channel reports `close` only to the other side, so every local close must also go through here.
    const end = (reason: string) => {
      cancel();
      channel.close();
      directory?.end(reason);
      // Does nothing if the state has already arrived.
      reject(unreachableDirectory());
    };
    const cancel = runtime.after(timeoutMs, () =>
      end('the account directory did not send its state in time'),
    );
    channel.onClose(() => end('the channel to the account directory closed'));
    frames.receive(
      (kind, body) => {
        if (directory !== undefined) return directory.receive(kind, body);
        assert(kind === KIND_STATE_PART, 'the first frame holds the account state');
        const part = parsed<StatePart>(body);
        if (part === undefined) return end(LOST_FRAME);
        parts.push(part.text);
        if (!part.isLast) return;
        cancel();
        const state = JSON.parse(parts.join('')) as AccountState;
        directory = new RemoteDirectory(state, { runtime, frames, timeoutMs, end });
        resolve(directory);
      },
      () => end(LOST_FRAME),
    );
  });
}

interface RemoteDirectoryOptions extends Required<Pick<ConnectOptions, 'runtime' | 'timeoutMs'>> {
  readonly frames: NumberedFrames;
  /** Closes the channel and ends the directory. */
  readonly end: (reason: string) => void;
}

const COMMAND_CALLS: CallEncoding = {
  encode: ({ id, question }) => jsonOf({ id, command: question as Command } satisfies Question),
  decode(body) {
    const answer = JSON.parse(body.toString()) as Reply;
    return { id: answer.id, answer };
  },
};

class RemoteDirectory extends AccountView implements Directory {
  readonly closed: Promise<unknown>;
  readonly #options: RemoteDirectoryOptions;
  readonly #caller: Caller;
  #onAnswer: (body: Buffer) => void = () => undefined;
  #onEnd: () => void = () => undefined;
  #resolveClosed: (reason: unknown) => void = () => undefined;
  #isClosed = false;

  constructor(state: AccountState, options: RemoteDirectoryOptions) {
    super(state);
    this.#options = options;
    this.closed = new Promise((resolve) => {
      this.#resolveClosed = resolve;
    });
    // The caller sees only the frames of commands and their answers.
    const channel: CallerOptions['channel'] = {
      send: (body) => options.frames.send(KIND_COMMAND, body),
      onFrame: (handler) => {
        this.#onAnswer = handler;
      },
      onClose: (handler) => {
        this.#onEnd = handler;
      },
      close: () => options.end('an answer of the account directory cannot be read'),
    };
    this.#caller = new Caller({ runtime: options.runtime, channel, encoding: COMMAND_CALLS });
  }

  /** Handles a frame that follows the initial state. */
  receive(kind: number, body: Buffer): void {
    if (kind === KIND_ANSWER) {
      this.#onAnswer(body);
      return;
    }
    assert(kind === KIND_CHANGE, 'frames have known kinds');
    const change = parsed<AccountChange>(body);
    if (change === undefined) this.#options.end(LOST_FRAME);
    else this.moveTo(withChanges(this.state, [change]), change);
  }

  /** Fails the pending commands, because the channel has closed. */
  end(reason: string): void {
    this.#isClosed = true;
    this.#onEnd();
    this.#resolveClosed(reason);
  }

  async execute<C extends Command>(command: C): Promise<CommandResult<C>> {
    if (this.#isClosed) throw unreachableDirectory();
    const answer = await this.#caller.call(command, this.#options.timeoutMs).catch((error: unknown) => {
      throw error instanceof NoResponseError ? unknownOutcome() : error;
    });
    const { result, error } = answer as Reply;
    if (error !== undefined) throw revive(error);
    return result as CommandResult<C>;
  }

  async close(): Promise<void> {
    this.#options.end('the directory was closed');
  }
}

function unreachableDirectory(): DatabaseError {
  return new DatabaseError('ServiceUnavailable', 'The account directory cannot be reached.');
}

function unknownOutcome(): DatabaseError {
  return new DatabaseError(
    'RequestTimeout',
    'The account directory did not answer; the command may have taken effect.',
  );
}

function revive({ code, message, retryAfterMs, additionalInfo }: NonNullable<Reply['error']>): DatabaseError {
  return new DatabaseError(code, message, {
    ...(retryAfterMs === undefined ? {} : { retryAfterMs }),
    ...(additionalInfo === undefined ? {} : { additionalInfo }),
  });
}
