/**
 * The one list of the item operations. Each layer around `Items` derives its methods from it.
 *
 * A layer builds its methods once at startup, and overrides only the operations that differ. A new operation
 * needs its signature in `Items`, its row here, and its implementation in create-items.ts.
 */

import type { PartitionKey } from '../resource/index.ts';
import type { Items } from './items-interface.ts';
import type { ContainerPath, RequestContext, ResultHead, TriggerNames } from './messages.ts';

interface OperationTraits {
  /**
   * The operation changes nothing, so another region may serve it, and a router may retry it after an unknown
   * outcome.
   */
  readonly isRead: boolean;
  /** The operation may run for many turns of the event loop, and checks its own deadline. */
  readonly isLongRunning: boolean;
}

export const OPERATIONS = {
  read: { isRead: true, isLongRunning: false },
  list: { isRead: true, isLongRunning: true },
  query: { isRead: true, isLongRunning: true },
  changes: { isRead: true, isLongRunning: true },
  logMarks: { isRead: true, isLongRunning: false },
  logHeads: { isRead: true, isLongRunning: false },
  scan: { isRead: true, isLongRunning: true },
  readMany: { isRead: true, isLongRunning: true },
  readRetry: { isRead: true, isLongRunning: false },
  snapshot: { isRead: true, isLongRunning: true },
  create: { isRead: false, isLongRunning: false },
  upsert: { isRead: false, isLongRunning: false },
  replace: { isRead: false, isLongRunning: false },
  patch: { isRead: false, isLongRunning: false },
  delete: { isRead: false, isLongRunning: false },
  attempt: { isRead: false, isLongRunning: false },
  replay: { isRead: false, isLongRunning: false },
  beginTransaction: { isRead: true, isLongRunning: false },
  alignTransaction: { isRead: true, isLongRunning: false },
  releaseReplies: { isRead: true, isLongRunning: false },
  stage: { isRead: false, isLongRunning: false },
  validateTransaction: { isRead: true, isLongRunning: false },
  commitTransaction: { isRead: false, isLongRunning: false },
  prepareTransaction: { isRead: false, isLongRunning: false },
  finishTransaction: { isRead: false, isLongRunning: false },
  renewTransaction: { isRead: true, isLongRunning: false },
  endTransaction: { isRead: true, isLongRunning: false },
  batch: { isRead: false, isLongRunning: true },
  bulk: { isRead: false, isLongRunning: true },
  deletePartitionKey: { isRead: false, isLongRunning: true },
} as const satisfies Record<keyof Items, OperationTraits>;

export type ReadName = {
  [N in keyof Items]: (typeof OPERATIONS)[N]['isRead'] extends true ? N : never;
}[keyof Items];

/** What a layer may rely on in the first argument of any operation. */
export interface OperationRequest extends RequestContext {
  readonly path: ContainerPath;
  readonly partitionKey?: PartitionKey | undefined;
  readonly triggers?: TriggerNames;
}

/** Any operation, as a layer sees it. `argument` is its item, work or draft, if it has one. */
export type Operation<R extends ResultHead = ResultHead> = (
  request: OperationRequest,
  argument?: unknown,
) => Promise<R>;

const NAMES = Object.keys(OPERATIONS) as (keyof Items)[];

/** The reads of `Items`, of usage, conflicts and positions, and proposals of unique keys. */
const READS: ReadonlySet<string> = new Set([
  ...NAMES.filter((name) => OPERATIONS[name].isRead),
  ...['usage', 'indexFigures', 'listConflicts', 'readConflict', 'awaitsCorrection'],
  ...['proposeKeys', 'renewKeys', 'withdrawKeys'],
  ...['positions', 'reach'],
]);

/** Whether the operation changes nothing. */
export function isReadOperation(name: string): boolean {
  return READS.has(name);
}

/** Calls `implement` once for each operation. The result must keep the operation's own types. */
export function defineItems(implement: (name: keyof Items) => Operation): Items {
  return Object.fromEntries(NAMES.map((name) => [name, implement(name)])) as unknown as Items;
}

/** One operation of `items`. The result of `read` may be synchronous, so `await` it. */
export function operationOf<R extends ResultHead>(items: Items, name: keyof Items): Operation<R> {
  return items[name] as unknown as Operation<R>;
}
