/** The sandbox for user scripts, which can access only JavaScript built-ins and the host's calls. */
export { createInProcessRunner } from './in-process-runner.ts';
export { loadInstance } from './sandbox.ts';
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
