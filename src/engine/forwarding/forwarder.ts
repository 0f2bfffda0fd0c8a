/**
 * Calls between the regions of an account. A read that its own region cannot serve yet, for example because
 * its session token is ahead, goes to a region that can. A write goes to the region that decides it.
 * Reads and writes each have one channel to a region, opened on first use: the timeout of a read closes its
 * channel, which would leave the outcome of every write on it unknown.
 */

import { DatabaseError } from '../../errors/index.ts';
import {
  Caller,
  type Channel,
  type Network,
  NoResponseError,
  type Runtime,
  VALUE_CALLS,
} from '../../runtime/index.ts';
import type { KeyAnswer, KeyRequest } from '../catalog/key-agreement.ts';
import type { Items } from '../items-interface.ts';
import type { FeedResult, ItemResult } from '../messages.ts';
import { isReadOperation, type ReadName } from '../operations.ts';
import { decodeError } from '../routing/wire-error.ts';
import { DeciderLink } from './decider-link.ts';
import type { DeciderQuestion, Outcome } from './questions.ts';

export type ForwardedCall = {
  [N in ReadName]: { readonly kind: N; readonly request: Parameters<Items[N]>[0] };
}[ReadName];

/** Asks another region; rejects with `ServiceUnavailable` when it does not answer in time. */
export interface Forwarder {
  /** `timeoutMs` replaces the forwarder's default for this call. */
  call(region: string, call: ForwardedCall, timeoutMs?: number): Promise<ItemResult | FeedResult>;
  /** Rejects with `RegionDown` if the question had no effect, and with `RequestTimeout` if it may have. */
  decide(region: string, question: DeciderQuestion): Promise<Outcome>;
  /** Whether `decide` has a link to the region on which heartbeats return. */
  isLinked(region: string): boolean;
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
  const { runtime } = options;
  const callers = new Map<string, Promise<Caller>>();
  const links = new Map<string, DeciderLink>();
  let isClosed = false;
  const connect = (region: string): Promise<Caller> => {
    const connecting = open(region, () => forget());
    const forget = () => {
      if (callers.get(region) === connecting) callers.delete(region);
    };
    callers.set(region, connecting);
    return connecting;
  };
  const open = async (region: string, onClosed: () => void): Promise<Caller> =>
    new Caller({ runtime, channel: await dial(options, region), encoding: VALUE_CALLS, onClosed });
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
  const ask = async (region: string, call: ForwardedCall | KeyRequest, timeoutMs: number) => {
    if (isClosed) throw unavailable(region);
    const connecting = callers.get(region) ?? connect(region);
    const startMs = runtime.monotonicMs();
    let outcome: Outcome;
    try {
      const caller = await inTime(connecting, timeoutMs);
      const leftMs = Math.max(0, timeoutMs - (runtime.monotonicMs() - startMs));
      outcome = (await caller.call(call, leftMs)) as Outcome;
    } catch {
      giveUp(region, connecting);
      throw unavailable(region);
    }
    return answerOf(outcome);
  };
  return {
    call: async (region, call, timeoutMs = options.timeoutMs) =>
      adopted((await ask(region, call, timeoutMs)) as ItemResult | FeedResult),
    decide: (region, question) =>
      isClosed ? Promise.reject(unreached(region)) : decide(options, links, region, question),
    isLinked: (region) => links.get(region)?.isHealthy === true,
    keys: (region, request, timeoutMs) => ask(region, request, timeoutMs) as Promise<KeyAnswer>,
    close() {
      isClosed = true;
      for (const link of [...links.values()]) link.close();
      for (const [region, connecting] of [...callers]) giveUp(region, connecting);
    },
  };
}

async function dial({ network, addressOf }: ForwarderOptions, region: string): Promise<Channel> {
  const address = addressOf(region);
  if (address === undefined) throw unavailable(region);
  return network.connect(address);
}

async function decide(
  options: ForwarderOptions,
  links: Map<string, DeciderLink>,
  region: string,
  question: DeciderQuestion,
): Promise<Outcome> {
  let link = links.get(region);
  if (link === undefined) {
    const connect = (): Promise<Channel> => dial(options, region);
    link = new DeciderLink({ runtime: options.runtime, connect, onClosed: () => links.delete(region) });
    links.set(region, link);
  }
  const outcome = await link.call<Outcome>(question);
  if (typeof outcome === 'object') return outcome;
  throw outcome === 'unreached' || isReadOperation(question.kind)
    ? unreached(region)
    : unknownOutcome(region);
}

export function unreached(region: string): DatabaseError {
  return new DatabaseError('RegionDown', `The region '${region}' does not answer.`);
}

function unavailable(region: string): DatabaseError {
  return new DatabaseError('ServiceUnavailable', `The region '${region}' does not answer.`);
}

export function unknownOutcome(region: string): DatabaseError {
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

/** @throws DatabaseError, the other region's. */
export function answerOf(outcome: Outcome): unknown {
  if ('answer' in outcome) return outcome.answer;
  const { error } = outcome;
  const head = error.head && { ...error.head, basedOn: 0 };
  throw decodeError({ ...error, head });
}
