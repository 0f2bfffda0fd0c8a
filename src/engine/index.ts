/** The one inner face of a region: resource operations as plain data. */

export { numbersOf, servingPartition } from './catalog/region-partitions.ts';
export type { ScriptPath } from './catalog/script-resources.ts';
export type { Peer } from './conflicts/hearing.ts';
export {
  createForwarder,
  type Forwarder,
  type ForwarderOptions,
  serveForwarding,
} from './consistency/forwarding.ts';
export type { CommitWait, LevelGate } from './consistency/level-gate.ts';
export { createEngine, type EngineOptions, type EngineParts } from './create-engine.ts';
export type {
  AnswerHead,
  BatchAnswer,
  BatchOperation,
  BatchRequest,
  BatchResult,
  ChangeAnswer,
  ChangeRequest,
  ChangeStart,
  ContainerPath,
  Engine,
  FeedAnswer,
  FeedScope,
  IndexingChoice,
  ItemAnswer,
  Items,
  ItemTarget,
  ItemWrite,
  Preconditions,
  QueryMetrics,
  QueryRequest,
  RequestContext,
  Resources,
  ScriptAnswer,
  ScriptExecution,
  Scripts,
  TriggerNames,
} from './engine.ts';
export { AnswerRoom } from './items/answer-room.ts';
export type { OperationCounts } from './requests/meter.ts';
