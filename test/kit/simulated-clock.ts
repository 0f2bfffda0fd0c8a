import type { Runtime } from '../../src/runtime/index.ts';
import { SeededRandom } from '../simulation/environment/seeded-random.ts';
import { SimulatedRuntime } from '../simulation/environment/simulated-runtime.ts';
import { Trace } from '../simulation/environment/trace.ts';

export interface SimulatedClock extends Runtime {
  /** Stops time until real work, such as loading WebAssembly, has settled. */
  standStill<T>(work: Promise<T>): Promise<T>;
  /** Drops all timers, also later ones. */
  halt(): void;
}

/**
 * The simulator's clock for tests that simply await their calls. Computing takes no time, and whenever all
 * code waits, the clock jumps to the next timer. So a busy machine causes no timeout, and a timeout costs no
 * real time. A test must wait on this clock too: during a real wait, any amount of simulated time may pass.
 */
export function createSimulatedClock(): SimulatedClock {
  const world = new SimulatedRuntime({ random: new SeededRandom(1), trace: new Trace() });
  const machine = world.forRegion('test');
  let isRunning = false;
  const run = async () => {
    isRunning = true;
    try {
      await world.run({ untilMs: Number.POSITIVE_INFINITY });
    } finally {
      isRunning = false;
    }
  };
  const waking =
    (schedule) =>
    (...given) => {
      if (!isRunning) void run();
      return schedule.apply(machine, given);
    };
  return {
    nowMs: () => machine.nowMs(),
    monotonicMs: () => machine.monotonicMs(),
    random: () => machine.random(),
    uuid: () => machine.uuid(),
    after: waking(machine.after),
    soon: waking(machine.soon),
    standStill: waking(machine.standStill),
    halt: () => machine.halt(),
  };
}
