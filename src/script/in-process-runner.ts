import { Sandbox, type SandboxRuntime, type ScriptInstance } from './sandbox.ts';
import type { ScriptOutcome, ScriptRunner } from './script-run.ts';
import { runToEnd } from './script-session.ts';

export interface InProcessOptions {
  /**
   * One for all runs, so that a run has nothing to wait for but its host. Without it each run loads one of
   * its own, as in the pool, and may break any limit.
   */
  readonly instance: ScriptInstance;
  /**
   * A realm whose script came to its end serves the next run: making one takes five times as long as a short
   * run does. Only for scripts that are known to leave nothing behind.
   */
  readonly reusesRealms?: boolean;
}

/**
 * Runs scripts in this thread, which stands still meanwhile: for the simulator, where a run must be a
 * function of the seed, and for tests. A server has `createScriptPool`.
 */
export function createInProcessRunner(runtime: SandboxRuntime, shared?: InProcessOptions): ScriptRunner {
  const idle: Sandbox[] = [];
  let isReusing = shared?.reusesRealms === true;
  const release = (sandbox: Sandbox, outcome: ScriptOutcome | undefined): void => {
    const hasBrokenLimit = outcome?.kind === 'failed' && outcome.reason !== 'exception';
    if (shared === undefined || hasBrokenLimit) return;
    if (isReusing && outcome?.kind === 'done') idle.push(sandbox);
    else sandbox.dispose();
  };
  return {
    async run(run, host) {
      const sandbox =
        shared === undefined
          ? await Sandbox.create(runtime, run.limits.memoryBytes)
          : (idle.pop() ?? Sandbox.in(shared.instance, runtime));
      const stepper = {
        step: (...step: Parameters<Sandbox['step']>) => ({
          report: sandbox.step(...step),
          interruptsLeft: sandbox.interruptsLeft,
        }),
      };
      let outcome: ScriptOutcome | undefined;
      try {
        outcome = await runToEnd(stepper, run, host, () => runtime.monotonicMs());
        return outcome;
      } finally {
        release(sandbox, outcome);
      }
    },
    close() {
      isReusing = false;
      for (const sandbox of idle.splice(0)) sandbox.dispose();
    },
  };
}
