/** The one inner face of a region: resource operations as plain data. */

export { AnswerRoom } from './answer-room.ts';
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
export { createForwarder, type Forwarder, type ForwarderOptions, serveForwarding } from './forwarding.ts';
export type { Peer } from './hearing.ts';
export type { CommitWait, LevelGate } from './level-gate.ts';
export type { OperationCounts } from './meter.ts';
export { numbersOf, servingPartition } from './region-partitions.ts';
export type { ScriptPath } from './script-resources.ts';
