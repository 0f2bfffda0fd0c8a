import type { Directory } from '../account/index.ts';
import type { WriteLease } from './write-lease.ts';

/**
 * Where a node gets its copy of the account's metadata, and the *write lease*: time-limited permission to act
 * as the single write region. In a cluster both come from the coordinator, the node that leads the account's
 * directory. Under `orrery start` the supervisor serves the account, and the lease is always held.
 */
export interface AccountLink {
  readonly account: Directory | undefined;
  readonly lease: Pick<WriteLease, 'isHeld'>;
  /** Whether a coordinator has lately answered a heartbeat. */
  readonly isAnswered?: boolean;
  close(): Promise<void>;
}
