/**
 * The calls of a restore travel in signed backup requests. An item can be far larger than a request, so each
 * call is encoded as one value, and sent in pieces.
 */
import type { RestoreCalls, RestorePiece } from '../../api/management/index.ts';
import { ByteReader, ByteWriter, readValue, writeValue } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { LARGE_ITEM_LIMITS } from '../../resource/index.ts';
import type { Runtime } from '../../runtime/index.ts';

export type CallName = keyof RestoreCalls;
type Argument<N extends CallName> = Parameters<RestoreCalls[N]>;
export type RestoreHandlers = {
  readonly [N in CallName]: (...argument: Argument<N>) => Promise<ReturnType<RestoreCalls[N]>>;
};
export type CallServer = <N extends CallName>(
  name: N,
  ...argument: Argument<N>
) => Promise<ReturnType<RestoreCalls[N]>>;

const PIECE_BYTES = 1 << 20;
/** The memory of all unfinished calls: enough for the largest item. */
const PENDING_BYTES_MAX = 2 * LARGE_ITEM_LIMITS.bytesMax;
const PENDING_MS = 120_000;

/** `target` tells the audit log what is restored. */
export function callsThrough(
  runtime: Pick<Runtime, 'uuid'>,
  ask: (request: RestorePiece) => Promise<Buffer>,
  target: string,
): CallServer {
  const id = runtime.uuid().replaceAll('-', '');
  return async (name, ...argument) => {
    const writer = new ByteWriter(4096);
    writeValue(writer, [name, argument[0]]);
    const [whole, call] = [writer.take(), runtime.uuid()];
    for (let offset = 0; ; offset += PIECE_BYTES) {
      const bytes = whole.toString('base64', offset, offset + PIECE_BYTES);
      const isLast = offset + PIECE_BYTES >= whole.length;
      const answer = await ask({ kind: 'restore', id, target, call, offset, bytes, isLast });
      if (isLast) return JSON.parse(answer.toString());
    }
  };
}

/** The server's side: joins the pieces of each call, and answers it. */
export class CallReceiver {
  readonly #runtime: Pick<Runtime, 'monotonicMs'>;
  readonly #handlers: RestoreHandlers;
  readonly #pending = new Map<string, { parts: Buffer[]; length: number; atMs: number }>();

  constructor(runtime: Pick<Runtime, 'monotonicMs'>, handlers: RestoreHandlers) {
    this.#runtime = runtime;
    this.#handlers = handlers;
  }

  /** @throws DatabaseError `ServiceUnavailable` if the caller must send the call again. */
  async receive({ call, offset, bytes, isLast }: RestorePiece): Promise<Buffer> {
    const { parts, length } = this.#pending.get(call) ?? { parts: [] as Buffer[], length: 0 };
    this.#pending.delete(call);
    this.expire();
    const heldBytes = [...this.#pending.values()].reduce((sum, one) => sum + one.length, length);
    if (offset !== length || heldBytes > PENDING_BYTES_MAX)
      throw new DatabaseError(
        'ServiceUnavailable',
        'The server has not kept the earlier pieces of the call.',
      );
    const part = Buffer.from(bytes, 'base64');
    parts.push(part);
    if (isLast) return Buffer.from(JSON.stringify(await this.#answer(Buffer.concat(parts))));
    this.#pending.set(call, { parts, length: length + part.length, atMs: this.#runtime.monotonicMs() });
    return Buffer.alloc(0);
  }

  /** Frees the pieces of calls whose senders are gone. */
  expire(): void {
    for (const [call, { atMs }] of this.#pending)
      if (this.#runtime.monotonicMs() - atMs > PENDING_MS) this.#pending.delete(call);
  }

  #answer(whole: Buffer): Promise<unknown> {
    let name: CallName | undefined;
    let argument: unknown;
    try {
      [name, argument] = readValue(new ByteReader(whole)) as [CallName, unknown];
    } catch {
      name = undefined;
    }
    if (name === undefined || !Object.hasOwn(this.#handlers, name))
      throw new DatabaseError('BadRequest', 'The body is not a call of a restore.');
    return (this.#handlers[name] as (argument: unknown) => Promise<unknown>)(argument);
  }
}
