import { parentPort, Worker } from 'node:worker_threads';
import { assert } from '../../base/index.ts';

/** A worker thread that runs one of Orrery's own entry points, for work that would block the event loop. */
export interface Thread {
  /** Sends a message as a structured clone. */
  post(message: unknown): void;
  /** Terminates the thread at once, whatever it is doing. */
  end(): void;
}

export interface ThreadListeners {
  readonly onMessage: (message: unknown) => void;
  /** Called once, when the thread has been terminated, has crashed or has run out of memory. */
  readonly onGone: () => void;
}

/** Starts a new thread of one kind. */
export type StartThread = (listeners: ThreadListeners) => Thread;

/**
 * Returns a function that starts threads on the module at `entry`. They do not keep the process running, and
 * inherit no environment variables, arguments or Node.js options. `heapMb` limits each thread's JavaScript
 * heap; what WebAssembly holds comes on top.
 */
export function threadStarter(entry: URL, heapMb: number): StartThread {
  return ({ onMessage, onGone }) => {
    const worker = new Worker(entry, {
      env: {},
      argv: [],
      execArgv: [],
      resourceLimits: { maxOldGenerationSizeMb: heapMb },
    });
    worker.unref();
    worker.on('message', onMessage);
    // An 'exit' event follows every error.
    worker.on('error', () => undefined);
    worker.once('exit', onGone);
    return {
      post: (message) => worker.postMessage(message),
      end: () => void worker.terminate(),
    };
  };
}

/** For use inside a thread: subscribes to its parent's messages, and returns a function that posts to it. */
export function listenToStarter(listener: (message: unknown) => void): (message: unknown) => void {
  assert(parentPort !== null, 'the entry point of a thread runs in a thread');
  const port = parentPort;
  port.on('message', listener);
  return (message) => port.postMessage(message);
}
