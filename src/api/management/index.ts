/** The management API: status, metrics, regions, ranges and fault injection. */

export type {
  ClockFault,
  Deployment,
  Fault,
  Faults,
  PartitionStatus,
  RegionChanges,
  RegionMetrics,
  RegionStatus,
} from './deployment.ts';
export { awaitConvergence, createManagementApi, type ManagementOptions } from './management-api.ts';
