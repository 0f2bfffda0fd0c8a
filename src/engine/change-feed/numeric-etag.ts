/**
 * The spelling of a change feed ETag for the Java client and Spark.
 *
 * They parse an ETag as a 64-bit integer: they subtract two to estimate a reader's lag, and compare one with
 * a session token's LSN to end a read. So the value must be a count of consumed writes. But each region's log
 * has the writes in another order, so a count alone does not say where to resume in another region. The
 * client ignores a `+` and leading zeros, and sends them back. The number of zeros carries the rest:
 *
 *   sign, zeros, value
 *   zeros = 32 * source + 2 * step + (0 if caught up, else 1)
 *   value = tag * 2^36 + count
 *
 * `step` encodes `secured`: see `securedAt`. For example, `"+00000100"` has five zeros, so source 0 and step
 * 2. Its reader has consumed the first 100 entries in the log of origin 1, and has not caught up. At least 96
 * of those writes are in every region.
 *
 * A tagged number is negative until the reader has caught up, so the client does not stop early. The tag
 * cancels in a subtraction, or in the client's cast of the lag to 32 bits.
 *
 * Rejected: with the region in the high bits, the client would find the first ETag above its session token's
 * LSN, and stop. A higher LSN in the session token would make it refuse, in direct mode, the responses of a
 * region with a lower one. Other clients keep the version vector, which repeats nothing in another region.
 */

export interface NumericEtag {
  /**
   * The number of writes that the reader has consumed. A reader of all versions that lags in a merged range
   * counts only those that are older than every unread one: see `Backlog`.
   */
  readonly count: number;
  /**
   * 0 or 1 if the position is the first `count` entries of one log; 1 lifts the value above the session
   * token's LSN of a merged range, so that the client stops. Any other position is *remembered* in the
   * issuing region's memory, under the absolute value of the tag, which is at least `TAG_MIN`. A negative tag
   * keeps the client reading.
   */
  readonly tag: number;
  /**
   * Its meaning depends on `tag`. For the first entries of a log: that log's origin, minus one. A remembered
   * position is found by its tag and needs no origin, so there it is the number of partitions that `count`
   * adds up, minus one.
   */
  readonly source: number;
  /**
   * How many of the consumed writes every region has, from which another region resumes. The encoding rounds
   * this down.
   */
  readonly secured: number;
  /** Whether the last page reached the end of the log. */
  readonly isCaughtUp: boolean;
}

export const COUNT_LIMIT = 2 ** 36;
export const TAG_MIN = 2;
/** Keeps the difference of any two values within 64 bits. */
export const TAG_LIMIT = 2 ** 25;
/** Keeps the ETag well within a header. */
export const SOURCE_LIMIT = 100;

/** `secured` is encoded as one of this many distances from `count`. */
const STEPS = 16;
const ZEROS_PER_SOURCE = 2 * STEPS;

export function formatNumericEtag({ count, tag, source, secured, isCaughtUp }: NumericEtag): string {
  let step = 0;
  while (securedAt(count, step) > secured) step += 1;
  const zeros = '0'.repeat(source * ZEROS_PER_SOURCE + 2 * step + (isCaughtUp ? 0 : 1));
  const value = BigInt(tag) * BigInt(COUNT_LIMIT) + BigInt(count);
  return value < 0n ? `"-${zeros}${-value}"` : `"+${zeros}${value}"`;
}

/** Undefined for any other form of ETag. */
export function parseNumericEtag(etag: string): NumericEtag | undefined {
  const [, , sign, zeros, digits] = /^("?)([+-])(0*)(\d{1,19})\1$/.exec(etag) ?? [];
  if (zeros === undefined) return undefined;
  const value = BigInt(`${sign}${digits}`);
  const count = Number(BigInt.asUintN(Math.log2(COUNT_LIMIT), value));
  const code = zeros.length % ZEROS_PER_SOURCE;
  return {
    count,
    tag: Number((value - BigInt(count)) / BigInt(COUNT_LIMIT)),
    source: Math.floor(zeros.length / ZEROS_PER_SOURCE),
    secured: securedAt(count, code >> 1),
    isCaughtUp: code % 2 === 0,
  };
}

/** Whether the count adds up the writes of several partitions. */
export function isSum({ tag, source }: NumericEtag): boolean {
  return Math.abs(tag) >= TAG_MIN && source > 0;
}

/**
 * The `secured` that a step stands for: `count` at step 0, then one to two units of 4^(step - 1) below it,
 * and 0 at the last step. It rounds to multiples, so that encoding the result again for the next page does
 * not lower it each time.
 */
function securedAt(count: number, step: number): number {
  if (step === 0) return count;
  const unit = 4 ** (step - 1);
  return step === STEPS - 1 ? 0 : Math.max(0, (Math.floor(count / unit) - 1) * unit);
}
