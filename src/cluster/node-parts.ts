/** What `orrery node` and a child node of `orrery start` wire alike. */
import { openRegionStore } from '../region/index.ts';
import { createScriptPool } from '../script/index.ts';
import { destroyStore } from '../store/index.ts';
import type { AccountNodeOptions } from './account-node-options.ts';

type NodeParts = Pick<AccountNodeOptions, 'shared' | 'openStore' | 'dropStore'>;

/** Gives the node's shards one pool of script threads, and stores on the node's disk. */
export function nodeParts(shared: Omit<NodeParts['shared'], 'runner'>): NodeParts {
  const { runtime, disk, logger, region } = shared;
  return {
    shared: { ...shared, runner: createScriptPool({ runtime }) },
    openStore: (store, memory) =>
      openRegionStore({ runtime, disk, logger, region, paths: { store }, memory, regionsInProcess: () => 1 }),
    dropStore: (directory) => destroyStore({ disk, directory }),
  };
}
