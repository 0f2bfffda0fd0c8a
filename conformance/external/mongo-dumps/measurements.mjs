// Random measurements whose values change as each of MongoDB's column encodings expects, and as none does.
import { BSON } from 'mongodb';

const { Binary, BSONRegExp, Code, Decimal128, Double, Long, MaxKey, MinKey, ObjectId, Timestamp } = BSON;
const ODD_DOUBLES = [Number.NaN, -0, 0, Number.POSITIVE_INFINITY, 1e300, 5e-324, 2 ** 53, -0.5];
const ODD_TEXTS = ['', '\0a', 'a\0', 'é', 'sixteen letters.', 'seventeen letters', 'a', 'b'];

/** `count` measurements with the time field `at` and the meta field `tag`. */
export function randomMeasurements(seed, count) {
  let state = seed;
  const below = (bound) => {
    state = (Math.imul(state, 1664525) + 1013904223) >>> 0;
    return Math.floor((state / 2 ** 32) * bound);
  };
  const pick = (list) => list[below(list.length)];
  const hex = (n, digits) =>
    BigInt.asUintN(4 * digits, n)
      .toString(16)
      .padStart(digits, '0');
  /** A value stays, climbs or jumps for a while. */
  function walk(convert, bits = 60) {
    let [value, left, step] = [0n, 0, () => 0n];
    return () => {
      if (left-- === 0) {
        const [width, zeros] = [2 ** below(Math.min(bits, pick([6, 32]))), BigInt(pick([0, below(bits)]))];
        const jump = () => BigInt(below(2 * width) - width) << zeros;
        [left, step] = pick([[260, () => 0n], [260, () => 1n], ...Array(12).fill([below(30), jump])]);
      }
      value += step();
      return convert(value);
    };
  }
  function sparse(next) {
    const isPresent = walk((n) => n % 3n !== 1n, 4);
    return () => (isPresent() ? next() : undefined);
  }
  const object = (fields) => () =>
    Object.fromEntries(Object.entries(fields).map(([name, next]) => [name, next()]));
  const scalars = () => ({
    int: walk((n) => Number(BigInt.asIntN(32, n)), 32),
    long: walk((n) => Long.fromBigInt(BigInt.asIntN(64, n))),
    ...Object.fromEntries(
      [1, 10, 100, 1e4, 1e8, 7].map((by) => [`by${by}`, walk((n) => new Double(Number(n) / by), 12)]),
    ),
    number: () => pick([1, Long.ONE, new Double(pick(ODD_DOUBLES)), new Double(below(99) / 10 ** below(9))]),
    decimal: walk((n) => Decimal128.fromString(`${n}E${n % 2n}`)),
    text: walk((n) => hex(n, 16)),
    word: () => pick(ODD_TEXTS),
    code: walk((n) => new Code(String(n)), 20),
    uuid: walk((n) => new Binary(Buffer.from(hex(n, 32), 'hex').reverse(), 4), 124),
    bytes: walk((n) => new Binary(Buffer.alloc(Number((n >> 3n) & 31n), Number(n & 7n))), 4),
    oid: walk((n) => new ObjectId(`${hex(n >> 9n, 8)}0123456789${hex(n, 6)}`), 24),
    flag: walk((n) => n % 2n === 0n, 2),
    date: walk((n) => new Date(Number(n)), 20),
    stamp: walk((n) => new Timestamp(BigInt.asUintN(64, n) | 1n)),
    pattern: walk((n) => new BSONRegExp(String(n >> 4n), 'i'), 4),
    nil: () => null,
    // MongoDB 7 does not compress a bucket that has one of these.
    ...(seed % 10 === 0 && { low: () => new MinKey(), high: () => new MaxKey() }),
  });
  const some = (share) =>
    Object.fromEntries(
      Object.entries(scalars())
        .filter(() => below(100) < share)
        .map(([name, next]) => [name, below(2) ? next : sparse(next)]),
    );
  const list = (next) => walk((n) => Array.from({ length: Number((n >> 2n) & 3n) }, next), 3);
  const fields = object({
    ...some(100),
    nested: sparse(
      object({ ...some(20), inner: object(some(10)), empty: () => ({}), list: list(scalars().int) }),
    ),
    steady: object({ ...some(15), n: scalars().int, inner: sparse(object({ n: scalars().by10 })) }),
    list: sparse(list(object(some(10)))),
    // A change of type closes a bucket, so only some series have one.
    mixed: seed % 5 === 0 ? walk((n) => [1, 'a', {}, [2], { a: 1 }][Number((n >> 4n) & 7n)], 3) : () => 0,
  });
  const tag = pick([{ place: seed }, `tag ${seed}`, undefined]);
  const startMs = Date.UTC(2024, 0, seed);
  return Array.from({ length: count }, (_, n) => ({
    ...fields(),
    tag,
    at: new Date(startMs + 1000 * n + (seed % 2) * below(3000)),
  }));
}
