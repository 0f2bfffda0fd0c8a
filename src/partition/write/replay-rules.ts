import type { Dot } from '../../causality/index.ts';
import type { Interpreters } from '../../resource/index.ts';

/** How a partition merges updates. */
export interface ReplayRules {
  readonly interpreters: Interpreters;
  /** Whether the container and the account call for replay now. */
  readonly isOn: () => boolean;
  readonly isOnlyRegion: () => boolean;
  /** See PartitionRules. */
  readonly correctsRaces: () => boolean;
  /** Whether one region decides the writes that have a guard. */
  readonly decidesConditions: () => boolean;
  readonly isStable: (dot: Dot) => boolean;
}
