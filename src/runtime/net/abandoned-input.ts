/**
 * Keeps a process that was frozen from running requests whose senders have given up.
 *
 * Its sockets went on receiving meanwhile. A sender that then closed its connection may have repeated the
 * request elsewhere, but the process reads the request before it reads the close. So for a moment after a
 * *stall* of the event loop, all input waits until the sockets have been read again, and is discarded if its
 * connection has ended by then.
 */
import type { Socket } from 'node:net';
import { performance } from 'node:perf_hooks';
import { setImmediate, setInterval } from 'node:timers';

const TICK_MS = 500;
/** Shorter than the silence after which a load balancer or another node gives up on this process. */
const STALL_MS = 1_500;
/** Time to accept the connections that have queued up during the stall. */
const CAUTION_MS = 1_000;
/** The end of a stream arrives one turn of the loop after its last data, and TLS adds another. */
const TURNS = 3;

let tickMs: number | undefined;
let cautiousUntilMs = Number.NEGATIVE_INFINITY;
/** The input that waits, in its order of arrival. */
const waiting: (() => void)[] = [];
let doubted = 0;

function look(): number {
  const nowMs = performance.now();
  if (tickMs === undefined) setInterval(look, TICK_MS).unref();
  else if (nowMs - tickMs > STALL_MS) cautiousUntilMs = nowMs + CAUTION_MS;
  tickMs = nowMs;
  return nowMs;
}

/** Whether input must go through `unlessAbandoned` now. */
export function followsStall(): boolean {
  // Later input must not overtake that which waits.
  return look() < cautiousUntilMs || waiting.length > 0;
}

/** Calls `run` after a few turns, or `discard` if the socket has ended. Calls keep their order. */
export function unlessAbandoned(socket: Socket, run: () => void, discard: () => void): void {
  const isDoubted = look() < cautiousUntilMs || doubted === 0;
  waiting.push(() => (isDoubted && (socket.destroyed || socket.readableEnded) ? discard() : run()));
  if (!isDoubted) return;
  doubted++;
  afterTurns(TURNS);
}

function afterTurns(turns: number): void {
  if (turns > 0) return void setImmediate(afterTurns, turns - 1);
  // Input that came after the time of caution follows the last doubted one at once.
  for (const settle of waiting.splice(0, --doubted === 0 ? waiting.length : 1)) settle();
}
