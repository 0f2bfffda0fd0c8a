/**
 * The sandbox for users' JavaScript: stored procedures, triggers, user-defined functions, and the functions
 * in MongoDB's queries.
 *
 * A script is untrusted. It may loop forever, exhaust memory or tamper with its globals, and none of that may
 * harm the server or another script. So each run gets a fresh instance of QuickJS, compiled to WebAssembly,
 * on a worker thread. QuickJS's allocator bounds its size, interrupts bound its time, and a thread that stops
 * answering is terminated.
 *
 * The script (the *guest*) and the database (the *host*) exchange only JSON text, in steps. The guest runs
 * until it has nothing left to do, and reports the collection calls that it has queued. The host executes
 * them and resumes the guest with the results. This module knows no items or transactions: `engine/scripts`
 * provides the host.
 *
 * - `script-session.ts` drives the steps of one run, and `sandbox.ts` executes each in QuickJS.
 * - `responder.ts` lets one run answer many short questions.
 * - `guest-*.ts` hold the API that scripts see, as source text.
 * - `script-pool.ts` runs scripts on threads, and `in-process-runner.ts` on the caller's, for the simulator.
 *
 * The engine is QuickJS-NG through `quickjs-wasi`, which needs no install script. Rejected:
 * - `node:vm` is no security boundary.
 * - `isolated-vm` is faster, but compiles at installation, and a script that runs out of memory can end the
 *   process.
 * - `quickjs-emscripten` does not report rejected promises, and one without a handler must fail the run.
 * - Blocking inside a call with `Atomics.wait` is needless, because the script API uses callbacks.
 *
 * Read `script-run.ts` first for the contract, then `script-session.ts`.
 */
export { createInProcessRunner } from './in-process-runner.ts';
export { Responder } from './responder.ts';
export { createScriptPool } from './script-pool.ts';
export {
  type HostRequest,
  type HostResult,
  outOfTime,
  SCRIPT_LIMITS,
  type ScriptHost,
  type ScriptKind,
  type ScriptOutcome,
  type ScriptRun,
  type ScriptRunner,
} from './script-run.ts';
export { ThreadWaits } from './thread-waits.ts';
