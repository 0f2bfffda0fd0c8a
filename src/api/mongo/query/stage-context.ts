import { assert, memoryCap } from '../../../base/index.ts';
import type { Context } from '../expression/index.ts';
import type { Operation } from '../operation.ts';
import type { PipelineContext } from '../pipeline/index.ts';

/** Stages pause after each batch of documents, which takes a fraction of a millisecond. */
const CHARGE_PER_PAUSE = 0.125;

/** The context of stages that touch no collection, such as the sort of a query. */
export function stageContext(operation: Operation, context: Context): PipelineContext {
  const { spillFolder, stageBytesMax } = operation.services;
  const allowsDiskUse = operation.flag('allowDiskUse', true);
  return {
    ...context,
    pause(batches = 1) {
      operation.work.computed += batches * CHARGE_PER_PAUSE;
      return operation.pause();
    },
    noteProgress: () => operation.noteProgress(),
    spillFolder,
    // Only a stage that can spill follows the memory budget: another would fail.
    stageBytesMax: stageBytesMax ?? (allowsDiskUse && spillFolder ? memoryCap('stage') : undefined),
    allowsDiskUse,
    evaluator: operation.evaluator,
    open: () => assert(false, 'these stages read no collection') as never,
  };
}
