/** The receiving end of a `Forwarder`. */
import { assert } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import {
  type AnswerOptions,
  answerCalls,
  type Channel,
  type Network,
  type NetworkListener,
  type Runtime,
  waitUntil,
} from '../../runtime/index.ts';
import type { KeyRequest } from '../catalog/key-agreement.ts';
import type { Items } from '../items-interface.ts';
import { type HEARTBEAT, STOPPING } from '../links/decider-link.ts';
import type { RelayedCall } from '../links/decider-routes.ts';
import type { ForwardedCall, Forwarder } from '../links/forwarder.ts';
import type { DeciderQuestion, Outcome } from '../links/questions.ts';
import { isReadOperation, operationOf, type ReadName } from '../operations.ts';
import { encodeError, type WireError } from '../requests/wire-error.ts';

/** Serves all that other regions send, except for the reads that any region may serve. */
export type ServeForwarded = (question: DeciderQuestion | KeyRequest) => Promise<Outcome>;

type Question = ForwardedCall | DeciderQuestion | KeyRequest | RelayedCall;
type ServeCounted = (question: Exclude<Question, ForwardedCall>) => Promise<Outcome>;

export interface ForwardingListener extends NetworkListener {
  /** Whether a write of another region is still running here. */
  isAnswering(): boolean;
  /** Asks the other regions to send no more writes, and waits briefly until theirs have their answers. */
  drain(runtime: Runtime): Promise<void>;
}

const DRAIN = { pollMs: 10, timeoutMs: 2_000 };

/**
 * Answers the calls of other regions from `items`, which must not forward again. Closing the listener also
 * closes its channels, so that callers reconnect to the restarted region.
 */
export async function serveForwarding(
  network: Network,
  address: string,
  items: Items,
  serve: ServeForwarded,
  { relay, ...options }: Pick<AnswerOptions, 'batching' | 'warn'> & Pick<Forwarder, 'relay'>,
): Promise<ForwardingListener> {
  const channels = new Set<Channel>();
  const writers = new Set<Channel>();
  let isStopping = false;
  let running = 0;
  const end = (): void => void running--;
  const counted: ServeCounted = (question) => {
    const serving =
      question.kind === 'relay' ? relay(question).then((answer) => ({ answer })) : serve(question);
    running++;
    serving.then(end, end);
    return serving;
  };
  const listener = await network.listen(address, (channel) => {
    channels.add(channel);
    const respond = (question: unknown): Promise<Outcome> => {
      if ((question as typeof HEARTBEAT | undefined)?.kind !== 'heartbeat')
        return answer(items, counted, question as Question).catch((error: unknown) => ({
          error: describeError(error),
        }));
      if (!isStopping) writers.add(channel);
      return Promise.resolve({ answer: isStopping ? STOPPING : undefined });
    };
    const onClosed = (): void => {
      channels.delete(channel);
      writers.delete(channel);
    };
    answerCalls(channel, respond, { ...options, onClosed });
  });
  return {
    address: listener.address,
    isAnswering: () => running > 0,
    async drain(runtime) {
      isStopping = true;
      await waitUntil(runtime, () => writers.size === 0, DRAIN);
      writers.clear();
    },
    async close() {
      for (const channel of channels) channel.close();
      channels.clear();
      await listener.close();
    },
  };
}

async function answer(items: Items, serve: ServeCounted, call: Question): Promise<Outcome> {
  if (call.kind === 'keys' || call.kind === 'write' || call.kind === 'request' || call.kind === 'relay')
    return serve(call);
  if ('revision' in call) return serve(call as DeciderQuestion);
  assert(isReadOperation(call.kind), 'a write names the revision by which it was forwarded');
  return { answer: await operationOf(items, call.kind as ReadName)(call.request) };
}

export function describeError(error: unknown): WireError {
  const known =
    error instanceof DatabaseError ? error : new DatabaseError('InternalServerError', String(error));
  return encodeError(known);
}
