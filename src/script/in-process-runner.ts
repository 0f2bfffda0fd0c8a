import { Sandbox, type SandboxRuntime } from './sandbox.ts';
import type { ScriptRunner } from './script-run.ts';
import { runToEnd } from './script-session.ts';

export interface InProcessOptions {
  /**
   * Reuses the realm of a script that finished, because creating one takes five times as long as a short run.
   * Only for scripts that are known to leave no state behind.
   */
  readonly reusesRealms?: boolean;
  /**
   * WebAssembly instantiates in real time. A simulation passes a function that stops its own time meanwhile.
   */
  readonly standStill?: <T>(work: Promise<T>) => Promise<T>;
}

/**
 * Runs scripts on this thread, and blocks it meanwhile. For the simulator, where a run must depend only on
 * the seed, and for tests. A server uses `createScriptPool`.
 */
export function createInProcessRunner(runtime: SandboxRuntime, options: InProcessOptions = {}): ScriptRunner {
  const idle: Sandbox[] = [];
  const { standStill = (work) => work } = options;
  let isReusing = options.reusesRealms === true;
  return {
    async run(run, host) {
      const sandbox = idle.pop() ?? (await standStill(Sandbox.create(runtime, run.limits.memoryBytes)));
      const stepper = {
        step: (...step: Parameters<Sandbox['step']>) => {
          const report = sandbox.step(...step);
          return { report, interruptsLeft: sandbox.interruptsLeft };
        },
      };
      const outcome = await runToEnd(stepper, run, host, () => runtime.monotonicMs());
      if (isReusing && outcome.kind === 'done') idle.push(sandbox);
      return outcome;
    },
    close() {
      isReusing = false;
      idle.length = 0;
    },
  };
}
