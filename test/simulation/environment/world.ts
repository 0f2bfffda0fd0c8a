import type { Violations } from '../checks/violations.ts';
import type { Excerpt } from '../runner/excerpt.ts';
import type { Story } from '../workloads/story.ts';
import type { Swarm } from '../workloads/swarm.ts';
import type { SeededRandom } from './seeded-random.ts';
import type { SimulatedNetwork } from './simulated-network.ts';
import type { SimulatedRuntime } from './simulated-runtime.ts';

/** What one seed plays in, and where it writes down what came of it. */
export interface World {
  readonly runtime: SimulatedRuntime;
  readonly network: SimulatedNetwork;
  readonly swarm: Swarm;
  readonly violations: Violations;
  readonly random: SeededRandom;
  readonly counts: Map<string, number>;
  readonly excerpt: Excerpt;
  readonly story: Story;
}
