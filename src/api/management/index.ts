/** The management listener's API. */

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
export { createManagementApi, type ManagementOptions } from './management-api.ts';
