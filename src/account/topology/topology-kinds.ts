/** Which pairs of regions replicate directly; writes between other pairs are relayed. */
export type Topology =
  /** Chosen from the account's consistency level and the distances between regions. */
  | { readonly kind: 'auto' }
  | { readonly kind: 'mesh' }
  /** Every region links to `hub`, by default the first region. */
  | { readonly kind: 'star'; readonly hub?: string }
  /** Each region links to the next, in failover-priority order. */
  | { readonly kind: 'chain' }
  /** A minimum spanning tree, weighted by distance where the regions' locations are known. */
  | { readonly kind: 'tree' };
