/**
 * Node.js does not tell when a socket's bytes arrived. If the event loop slept, they have just woken it.
 * Otherwise they came after its previous look at the sockets, and this module knows roughly when that was.
 */
import { performance } from 'node:perf_hooks';

/** A shorter wait for the sockets is the cost of looking at them. */
const SLEEP_MS_MIN = 0.02;

let isWatching = false;
let [turnMs, sinceMs, idleMs] = [0, 0, 0];

const hasSlept = (): boolean => performance.nodeTiming.idleTime - idleMs > SLEEP_MS_MIN;

/** Runs in each turn of the loop, after the sockets were read. It does not keep the loop awake. */
function noteTurn(): void {
  const nowMs = performance.now();
  sinceMs = !isWatching || hasSlept() ? nowMs : turnMs;
  turnMs = nowMs;
  idleMs = performance.nodeTiming.idleTime;
  isWatching = true;
  setImmediate(noteTurn).unref();
}

/** See `Runtime.busyMs`. */
export function loopBusyMs(): number {
  if (!isWatching) noteTurn();
  return hasSlept() ? 0 : performance.now() - sinceMs;
}
