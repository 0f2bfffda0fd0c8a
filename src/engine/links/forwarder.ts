/**
 * Calls between the regions of an account. A read that its own region cannot serve yet, for example because
 * its session token is ahead, goes to a region that can. A write goes to the region that decides it.
 * Reads and writes each have one channel to a region, opened on first use: the timeout of a read closes its
 * channel, which would leave the outcome of every write on it unknown. Both take a detour while the direct
 * way is cut (decider-routes.ts).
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
import { decodeError } from '../requests/wire-error.ts';
import { DeciderRoutes, PATIENCE_MS, type RelayedCall, type Sent } from './decider-routes.ts';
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
  /** Whether `decide` has a direct link to the region on which heartbeats return. */
  isLinked(region: string): boolean;
  keys(region: string, request: KeyRequest, timeoutMs: number): Promise<KeyAnswer>;
  /** Passes on the call of a region that has no direct link to its receiver. */
  relay(call: RelayedCall): Promise<Sent>;
  close(): void;
}

export interface ForwarderOptions {
  readonly runtime: Runtime;
  readonly network: Network;
  readonly addressOf: (region: string) => string | undefined;
  readonly timeoutMs: number;
  readonly region: string;
  /** The regions through which a call may take a detour now. */
  readonly relays: () => readonly string[];
}

export function createForwarder(options: ForwarderOptions): Forwarder {
  const { runtime } = options;
  const callers = new Map<string, Promise<Caller>>();
  const routes = new DeciderRoutes({ ...options, connect: (region) => dial(options, region) });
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
    if (routes.hasDetour(region)) {
      const sent = await inTime(runtime, routes.call(region, call), timeoutMs).catch(() => undefined);
      if (typeof sent !== 'object') throw unavailable(region);
      return answerOf(sent);
    }
    const cancelExploring = runtime.after(PATIENCE_MS, () => routes.explore(region));
    const connecting = callers.get(region) ?? connect(region);
    const startMs = runtime.monotonicMs();
    let outcome: Outcome;
    try {
      const caller = await inTime(runtime, connecting, timeoutMs);
      const leftMs = Math.max(0, timeoutMs - (runtime.monotonicMs() - startMs));
      outcome = (await caller.call(call, leftMs)) as Outcome;
    } catch {
      giveUp(region, connecting);
      routes.explore(region);
      throw unavailable(region);
    } finally {
      cancelExploring();
    }
    return answerOf(outcome);
  };
  return {
    call: async (region, call, timeoutMs = options.timeoutMs) =>
      adopted((await ask(region, call, timeoutMs)) as ItemResult | FeedResult),
    decide: (region, question) => decide(routes, region, question),
    isLinked: (region) => routes.isLinked(region),
    relay: ({ to, question, passed }) => routes.call(to, question, passed),
    keys: (region, request, timeoutMs) => ask(region, request, timeoutMs) as Promise<KeyAnswer>,
    close() {
      isClosed = true;
      routes.close();
      for (const [region, connecting] of [...callers]) giveUp(region, connecting);
    },
  };
}

async function dial({ network, addressOf }: ForwarderOptions, region: string): Promise<Channel> {
  const address = addressOf(region);
  if (address === undefined) throw unavailable(region);
  return network.connect(address);
}

async function decide(routes: DeciderRoutes, region: string, question: DeciderQuestion): Promise<Outcome> {
  const outcome = await routes.call(region, question);
  if (typeof outcome === 'object') return outcome;
  throw outcome === 'unreached' || isReadOperation(question.kind)
    ? unreached(region)
    : unknownOutcome(region);
}

/** The operating system keeps trying for minutes to connect to a host that does not answer. */
function inTime<T>(runtime: Runtime, work: Promise<T>, timeoutMs: number): Promise<T> {
  return new Promise((resolve, reject) => {
    const cancel = runtime.after(timeoutMs, () => reject(new NoResponseError('no answer in time')));
    work.then(resolve, reject).finally(cancel);
  });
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
