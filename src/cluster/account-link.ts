import type { Directory } from '../account/index.ts';
import type { WriteLease } from './write-lease.ts';

/** The source of a node's account state and write lease. */
export interface AccountLink {
  readonly account: Directory | undefined;
  readonly lease: Pick<WriteLease, 'isHeld'>;
  /** Whether a coordinator has lately answered a heartbeat. */
  readonly isAnswered?: boolean;
  close(): Promise<void>;
}
