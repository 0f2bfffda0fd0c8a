import type { AccountState } from '../state.ts';

/** The region that runs merge procedures, which need one order over all regions. */
export interface Hub {
  readonly region: string;
  /**
   * The account's membership epoch, as a fencing token. It rises when the hub changes or gets a new origin.
   * The new hub may resolve conflicts only once it has every write of the old one that any member has.
   */
  readonly epoch: number;
}

/** The first region by failover priority. */
export function hubOf({ regions, epoch }: AccountState): Hub {
  return { region: regions[0]?.name ?? '', epoch };
}
