import { Sandbox, type SandboxRuntime, type ScriptInstance } from './sandbox.ts';
import type { ScriptOutcome, ScriptRunner } from './script-run.ts';
import { runToEnd } from './script-session.ts';

export interface InProcessOptions {
  /**
   * One instance for all runs, so that a run waits only for its host. Without these options each run loads
   * its own instance, as in the pool, and can safely exceed any limit.
   */
  readonly instance: ScriptInstance;
  /**
   * Reuses the realm of a script that finished, because creating one takes five times as long as a short run.
   * Only for scripts that are known to leave no state behind.
   */
  readonly reusesRealms?: boolean;
}

/**
 * Runs scripts on this thread, and blocks it meanwhile. For the simulator, where a run must depend only on
 * the seed, and for tests. A server uses `createScriptPool`.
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
