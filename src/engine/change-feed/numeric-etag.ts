/**
 * The spelling of an ETag for a client that parses it as a 64-bit integer (decision 112). The client ignores
 * the sign `+` and leading zeros but sends them back, so the count of zeros carries what an LSN cannot say.
 */

export interface NumericEtag {
  /** The number of writes that the reader has consumed; for a `Backlog`, of some of them. */
  readonly count: number;
  /** The value is `tag * COUNT_LIMIT + count`. From ±`TAG_MIN` on, it names a remembered position. */
  readonly tag: number;
  /** The origin whose log is counted, minus one. For a remembered position, its partitions minus one. */
  readonly source: number;
  /** How many of the consumed writes every region has. The encoding rounds this down. */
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

/** Rounds to multiples, so that encoding the result again for the next page does not lower it each time. */
function securedAt(count: number, step: number): number {
  if (step === 0) return count;
  const unit = 4 ** (step - 1);
  return step === STEPS - 1 ? 0 : Math.max(0, (Math.floor(count / unit) - 1) * unit);
}
