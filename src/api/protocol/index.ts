/** The contract between the server and the APIs. Every API may import it. */

export {
  checkStrictly,
  imitatesAzure,
  refusesStrictly,
  runsStrictChecks,
  type StrictContext,
} from '../../engine/index.ts';
export {
  type AccessControl,
  type Caller,
  firewallMessage,
  PUBLIC_KEY_REFUSAL,
  type Right,
} from './access.ts';
export { Admission, payComputation } from './admission.ts';
export { clientNamed, clientOf } from './client-traits.ts';
export { withCors } from './cors.ts';
export { CQL_SETUP_MS } from './cql-setup.ts';
export { type ForwardedStatement, forwardStatement, serveStatement } from './forwarded-statements.ts';
export {
  accountResourceId,
  DEFAULT_GROUP,
  demandAdmitted,
  groupId,
  isDirectFromLoopback,
  isForwarded,
  jsonResponse,
  SIGNED_IN_HEADER,
  SUBSCRIPTION_ID,
  urlOf,
} from './management-http.ts';
export { odataError } from './odata-error.ts';
export { isRateLimit, isThrottled, RETRY_LIMITS_MS, retryDelayMs } from './overload-policy.ts';
export {
  type Api,
  type ApiContext,
  type ApiDepot,
  type ApiFactory,
  type ApiKey,
  type ApiName,
  type ApiNodes,
  type ConnectionApi,
  type HttpApi,
  type NodeOutcome,
  type Parcel,
  type Statement,
  StatementError,
  type StatementResult,
  StatementWriteError,
  type Transfer,
  type WireForms,
} from './protocol.ts';
export { refuseConnection } from './refused-connection.ts';
export {
  FAULT_APIS,
  FAULT_EFFECTS,
  FAULT_OPERATIONS,
  type FaultOperation,
  type FaultTarget,
  isUsedUp,
  type RequestFault,
  RequestFaults,
  type RequestMatch,
  type RequestRule,
} from './request-faults.ts';
export { PartialWriteError, RequestSteps } from './request-steps.ts';
export {
  parseRestoreTime,
  type RestoreJob,
  type RestoreOrder,
  type RestoreOrders,
  type RestoreResult,
} from './restore-orders.ts';
export { scanPages } from './scan-pages.ts';
export {
  listShape,
  outcomeOfError,
  outcomeOfStatus,
  policyAdditions,
  withShortLists,
} from './slow-reports.ts';
export {
  type Anchor,
  type ShardsOptions,
  type SnapshotCompany,
  SnapshotShards,
  snapshotNamed,
} from './snapshot-shards.ts';
export { TABLE_LAYOUT } from './table-layout.ts';
export { unservedTable } from './table-request-kind.ts';
export { TEMPORARY_COLLECTION } from './temporary-collection.ts';
export {
  CREATED,
  type ItemTransfer,
  KEPT,
  REPLACED,
  type RowOutcome,
  runTransfer,
  textIn,
  unlessExisting,
  withKey,
  writeEach,
} from './transfer.ts';
export { trustedKeyOf } from './trusted-key.ts';
