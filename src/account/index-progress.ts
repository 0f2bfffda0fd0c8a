/** What the account records about the building of a global secondary index. */

/** A region may lack the writes or rows that a global secondary index needs, from `sinceMs` on. */
export interface IndexGap {
  readonly region: string;
  readonly sinceMs: number;
  /** Whether the index of other regions depends on this one. */
  readonly affectsAll: boolean;
}

/** The state of the builder of a global secondary index. */
export interface IndexBuild {
  readonly status: 'InitialBuildAfterCreate' | 'InitialBuildAfterRestore' | 'Active';
  /** The progress of the pass; 100 without one. */
  readonly percent: number;
  readonly lagSeconds: number;
  /** The time of this report, in Unix milliseconds. */
  readonly reportedMs?: number;
  /** Set for good once the source has had a time to live: rows then expire with their items. */
  readonly expiresRows?: true;
  /** The circumstances in which the positions below are valid. */
  readonly basis: string;
  /** Positions in the two containers' change feeds. */
  readonly sourceEtag: string;
  readonly indexEtag: string;
  /** Set while the builder reads all items and rows. */
  readonly pass?: { readonly isInIndex: boolean; readonly continuation?: string; readonly readCount: number };
  /** How many more items the source is known to have than the index. */
  readonly surplus?: number;
}
