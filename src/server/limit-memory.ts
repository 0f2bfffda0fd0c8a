import type { AccountState } from '../account/index.ts';
import { isMemoryTight, type Logger } from '../base/index.ts';
import { chooseMemoryBudget, returnFreedBuffers, type StartOptions } from '../config/index.ts';
import { containerMemoryLimit, guardMemory } from '../runtime/index.ts';

/** Divides the server's memory budget among the default account's regions, before they open. */
export function limitMemory(
  { settings, isolation }: StartOptions,
  { regions, shards }: AccountState,
  logger: Logger,
): void {
  const layout = {
    regions: regions.length * (shards?.length ?? 1),
    hasChildren: isolation === 'process' || shards !== undefined,
    containerBytes: containerMemoryLimit(),
  };
  guardMemory(chooseMemoryBudget(settings, layout, logger.warn));
  if (layout.hasChildren && isMemoryTight()) returnFreedBuffers();
}
