/**
 * Calls between the regions of an account. A read that its own region cannot serve yet, for example because
 * its session token is ahead, goes to a region that can. So does a forwardable write in a read region. There
 * is one channel to each region, opened on first use.
 */

import { assert } from '../../base/index.ts';
import { DatabaseError, type ErrorCode } from '../../errors/index.ts';
import {
  answerCalls,
  Caller,
  type Channel,
  type Network,
  type NetworkListener,
  NoResponseError,
  type Runtime,
  VALUE_CALLS,
} from '../../runtime/index.ts';
import type { KeyAnswer, KeyRequest } from '../catalog/key-agreement.ts';
import type { Items } from '../items-interface.ts';
import type { FeedResult, ItemResult, ResultHead } from '../messages.ts';
import type { PartitionScope } from '../model-operations.ts';
import { OPERATIONS, operationOf, type ReadName } from '../operations.ts';
import { ResultError } from '../requests/result-error.ts';
import type { Attempt, Verdict } from '../routing/optimistic-transaction.ts';
import type { WireError } from '../routing/wire-error.ts';

export type ForwardedCall = {
  [N in ReadName]: { readonly kind: N; readonly request: Parameters<Items[N]>[0] };
}[ReadName];

/** One attempt of an optimistic transaction. `revision` is that of the sender's account state. */
export interface ForwardedWrite {
  readonly kind: 'write';
  readonly scope: PartitionScope;
  readonly attempt: Attempt;
  readonly revision: number;
  /** Who sends it, and for how long a failure of this attempt holds the partition: see `PartitionHolds`. */
  readonly sender?: { readonly region: string; readonly holdMs: number };
}

export type WriteOutcome = { readonly verdict: Verdict } | { readonly error: WireError };
/** Serves the forwarded requests that are not reads: writes, and proposals of unique keys. */
export type ServeForwarded = (request: ForwardedWrite | KeyRequest) => Promise<WriteOutcome | KeyAnswer>;

type Question = ForwardedCall | ForwardedWrite | KeyRequest;

type Outcome =
  | { readonly answer: unknown }
  | {
      readonly error: {
        readonly code: ErrorCode;
        readonly message: string;
        readonly additionalInfo: string | undefined;
        readonly retryAfterMs: number | undefined;
        readonly head: ResultHead | undefined;
      };
    };

/** Asks another region; rejects with `ServiceUnavailable` when it does not answer in time. */
export interface Forwarder {
  /** `timeoutMs` replaces the forwarder's default for this call. */
  call(region: string, call: ForwardedCall, timeoutMs?: number): Promise<ItemResult | FeedResult>;
  /** Rejects with `RequestTimeout` instead if the write was sent, since its outcome is then unknown. */
  write(region: string, write: ForwardedWrite, timeoutMs: number): Promise<WriteOutcome>;
  keys(region: string, request: KeyRequest, timeoutMs: number): Promise<KeyAnswer>;
  close(): void;
}

export interface ForwarderOptions {
  readonly runtime: Runtime;
  readonly network: Network;
  readonly addressOf: (region: string) => string | undefined;
  readonly timeoutMs: number;
}

export function createForwarder(options: ForwarderOptions): Forwarder {
  const { runtime, network, addressOf } = options;
  const callers = new Map<string, Promise<Caller>>();
  let isClosed = false;
  const connect = (region: string): Promise<Caller> => {
    const connecting = open(region, () => forget());
    const forget = () => {
      if (callers.get(region) === connecting) callers.delete(region);
    };
    callers.set(region, connecting);
    return connecting;
  };
  const open = async (region: string, onClosed: () => void): Promise<Caller> => {
    const address = addressOf(region);
    if (address === undefined) throw unavailable(region);
    return new Caller({ runtime, channel: await network.connect(address), encoding: VALUE_CALLS, onClosed });
  };
  // The operating system keeps trying for minutes to connect to a host that does not answer.
  const inTime = (connecting: Promise<Caller>, timeoutMs: number): Promise<Caller> =>
    new Promise((resolve, reject) => {
      const cancel = runtime.after(timeoutMs, () => reject(new NoResponseError('no connection in time')));
      connecting.then(resolve, reject).finally(cancel);
    });
  // After a timeout the peer may be gone although the channel looks open, so the next call reconnects.
  const giveUp = (region: string, connecting: Promise<Caller>): void => {
    if (callers.get(region) === connecting) callers.delete(region);
    connecting.then(
      (caller) => caller.close(),
      () => undefined,
    );
  };
  const ask = async (region: string, call: Question, timeoutMs: number) => {
    if (isClosed) throw unavailable(region);
    const connecting = callers.get(region) ?? connect(region);
    const startMs = runtime.monotonicMs();
    let caller: Caller | undefined;
    let outcome: Outcome;
    try {
      caller = await inTime(connecting, timeoutMs);
      const leftMs = Math.max(0, timeoutMs - (runtime.monotonicMs() - startMs));
      outcome = (await caller.call(call, leftMs)) as Outcome;
    } catch {
      giveUp(region, connecting);
      throw caller !== undefined && call.kind === 'write' ? unknownOutcome(region) : unavailable(region);
    }
    if ('answer' in outcome) return outcome.answer;
    throw rebuild(outcome.error);
  };
  return {
    call: async (region, call, timeoutMs = options.timeoutMs) =>
      adopted((await ask(region, call, timeoutMs)) as ItemResult | FeedResult),
    write: (region, write, timeoutMs) => ask(region, write, timeoutMs) as Promise<WriteOutcome>,
    keys: (region, request, timeoutMs) => ask(region, request, timeoutMs) as Promise<KeyAnswer>,
    close() {
      isClosed = true;
      for (const [region, connecting] of [...callers]) giveUp(region, connecting);
    },
  };
}

function unavailable(region: string): DatabaseError {
  return new DatabaseError('ServiceUnavailable', `The region '${region}' does not answer.`);
}

function unknownOutcome(region: string): DatabaseError {
  return new DatabaseError(
    'RequestTimeout',
    `The write region '${region}' did not answer; whether the write took effect is unknown.`,
  );
}

/**
 * Repairs a forwarded result: its buffers are views that would keep the whole frame, and `basedOn` is an
 * LSN of the other region's log.
 */
function adopted(answer: ItemResult | FeedResult): ItemResult | FeedResult {
  if ('rows' in answer) {
    const rows = answer.rows.map((row) => (typeof row === 'string' ? row : Buffer.from(row)));
    return { ...answer, rows, basedOn: 0 };
  }
  const body = answer.body === undefined ? undefined : Buffer.from(answer.body);
  return { ...answer, body, basedOn: 0 };
}

function rebuild(error: Extract<Outcome, { error: unknown }>['error']): DatabaseError {
  const { additionalInfo, retryAfterMs } = error;
  const details = {
    ...(additionalInfo === undefined ? {} : { additionalInfo }),
    ...(retryAfterMs === undefined ? {} : { retryAfterMs }),
  };
  if (error.head === undefined) return new DatabaseError(error.code, error.message, details);
  return new ResultError(error.code, error.message, { ...error.head, basedOn: 0 }, details);
}

/**
 * Answers the calls of other regions from `items`, which must not forward again. Closing the listener also
 * closes its channels, so that callers reconnect to the restarted region.
 */
export async function serveForwarding(
  network: Network,
  address: string,
  items: Items,
  serve: ServeForwarded,
  warn?: (line: string) => void,
): Promise<NetworkListener> {
  const channels = new Set<Channel>();
  const listener = await network.listen(address, (channel) => {
    channels.add(channel);
    const respond = (question: unknown): Promise<Outcome> =>
      answer(items, serve, question as Question).then(
        (given) => ({ answer: given }),
        (error: unknown) => ({ error: describe(error) }),
      );
    answerCalls(channel, respond, { onClosed: () => channels.delete(channel), warn });
  });
  return {
    address: listener.address,
    async close() {
      for (const channel of channels) channel.close();
      channels.clear();
      await listener.close();
    },
  };
}

async function answer(items: Items, serve: ServeForwarded, call: Question): Promise<unknown> {
  if (call.kind === 'write' || call.kind === 'keys') return serve(call);
  assert(OPERATIONS[call.kind].isRead, 'regions forward no other operation that writes');
  return operationOf<ItemResult | FeedResult>(items, call.kind)(call.request);
}

function describe(error: unknown): Extract<Outcome, { error: unknown }>['error'] {
  if (error instanceof DatabaseError) {
    const head = error instanceof ResultError ? error.head : undefined;
    const { code, message, additionalInfo, retryAfterMs } = error;
    return { code, message, additionalInfo, retryAfterMs, head };
  }
  return {
    code: 'InternalServerError',
    message: String(error),
    additionalInfo: undefined,
    retryAfterMs: undefined,
    head: undefined,
  };
}
