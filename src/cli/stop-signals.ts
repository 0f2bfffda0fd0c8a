import type { Readable } from 'node:stream';

const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGBREAK'];
/** npm forwards the Ctrl-C that the terminal has already sent to all its processes. */
const ECHO_MS = 500;

/** Calls `stop` at the first signal. A later one calls `force`, or else has its default effect. */
export function onStopSignal(stop: (signal: string) => void, force?: () => void): void {
  let isStopping = false;
  const endEcho = (): void => {
    for (const signal of SIGNALS) (force ? process.on(signal, force) : process).off(signal, onSignal);
  };
  const onSignal = (signal: string): void => {
    // The immediate runs after the signals that have arrived while the event loop was blocked.
    if (!isStopping) setTimeout(() => setImmediate(endEcho), ECHO_MS).unref();
    isStopping = true;
    stop(signal);
  };
  // A closed terminal may send SIGHUP twice, so that never forces.
  for (const signal of [...SIGNALS, 'SIGHUP']) process.on(signal, onSignal);
}

/**
 * For servers. Resolves with the signal's name, or when `supervisor`, a pipe from the parent process, closes.
 */
export function firstStopSignal(supervisor?: Readable): Promise<string | undefined> {
  return new Promise((resolve) => {
    supervisor?.once('close', () => resolve(undefined)).resume();
    onStopSignal(resolve, () => process.exit(1));
  });
}
