/**
 * Notices a child process that has stopped answering. It holds its ports and its shard, so nothing can take
 * its place until it is killed.
 *
 * A busy process answers late too. So a silent one is *frozen* only if it uses no CPU either, or stays silent
 * for a minute. Silence is counted in checks, not in time: the parent may have been suspended with the child.
 */
import { type Runtime, sleep } from '../../runtime/index.ts';

export interface FreezeWatchOptions {
  readonly runtime: Runtime;
  /** Settles when the process answers, or its channel breaks. */
  readonly ping: () => Promise<unknown>;
  /** See `restingCpuTimeOf`. */
  readonly restingCpuTime: () => string | undefined;
  /** Whether an injected fault has stopped the process. */
  readonly isPaused: () => boolean;
  readonly hasEnded: () => boolean;
}

const CHECK_MS = 500;
const CHECKS_MAX = { resting: 4, busy: 120 };

/** Resolves with true once the process is frozen, or with false when it has ended. */
export async function awaitFreeze(options: FreezeWatchOptions): Promise<boolean> {
  const { runtime, ping, restingCpuTime, isPaused, hasEnded } = options;
  let isWaiting = false;
  let [silent, resting] = [0, 0];
  let lastCpuTime: string | undefined;
  const noteAnswer = (): void => {
    isWaiting = false;
  };
  for (; !hasEnded(); await sleep(runtime, CHECK_MS)) {
    if (!isWaiting || isPaused()) {
      [silent, resting, lastCpuTime] = [0, 0, undefined];
      if (!isWaiting) ping().then(noteAnswer, noteAnswer);
      isWaiting = true;
      continue;
    }
    const cpuTime = restingCpuTime();
    resting = cpuTime === undefined ? 0 : cpuTime === lastCpuTime ? resting + 1 : 1;
    lastCpuTime = cpuTime;
    if (resting >= CHECKS_MAX.resting || ++silent >= CHECKS_MAX.busy) return true;
  }
  return false;
}
