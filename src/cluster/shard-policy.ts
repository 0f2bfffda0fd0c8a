/** A node's decisions about a shard. */
export interface ShardPolicy {
  /** Whether the node should keep a store of the shard. */
  shouldHold(shard: number): boolean;
  /** How many shards the node holds, and so may have to lead. */
  heldCount(): number;
  /** Whether other nodes have taken over, so that this one may delete its store. */
  mayDrop(shard: number): boolean;
  /** See LogCandidate.poll. */
  mayClaim(shard: number, vacantMs: number): boolean;
}
