/** A file of its own, so that a server with child processes loads no more of `cluster` than it runs. */
import { MachineDeployment } from '../cluster/index.ts';
import type { SupervisedRegions, SupervisedRegionsOptions } from '../server/index.ts';

export function supervise(options: SupervisedRegionsOptions): SupervisedRegions {
  return new MachineDeployment(options);
}
