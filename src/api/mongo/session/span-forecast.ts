/**
 * Predicts from a node's past snapshots whether its next one will read several shards.
 *
 * Opening a snapshot in all shards at once makes them show one moment, but costs a request to each. In an
 * account with many shards, a node does that only while its transactions tend to *span* shards.
 */

/** The forecast is no only after this many snapshots, and this much time, without a second shard. */
const SINGLES_MIN = 1_000;
const QUIET_MS = 600_000;

export class SpanForecast {
  #spannedMs = Number.NEGATIVE_INFINITY;
  #openedSince = 0;

  /** Call it when a snapshot reads a second shard. Times are monotonic. */
  noteSpan(nowMs: number): void {
    this.#spannedMs = nowMs;
    this.#openedSince = 0;
  }

  /** Counts a new snapshot, and returns whether it is likely to read several shards. */
  next(nowMs: number): boolean {
    return this.#openedSince++ < SINGLES_MIN || nowMs - this.#spannedMs < QUIET_MS;
  }
}
