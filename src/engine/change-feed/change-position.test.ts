import { describe, expect, test } from 'vitest';
import { formatSessionToken, type Origin, VersionVector } from '../../causality/index.ts';
import { TokenSeal } from '../requests/token-seal.ts';
import {
  advanced,
  type ChangePosition,
  positionAfter,
  regained,
  type WriteSurvival,
} from './change-position.ts';
import { decodeChangeToken, encodeChangeToken } from './change-token.ts';

const SEAL = new TokenSeal('secret');

const at = (...counts: number[]) =>
  new VersionVector(counts.map((n, place): [Origin, number] => [place + 1, n]));

const START = positionAfter(at(), { rangeId: '0' });

/** A `WriteSurvival` from the writes that some region has, and those that every region has. */
const fate = (had: VersionVector, everywhere: VersionVector): WriteSurvival => ({
  left: (writes) => (had.coversAll(writes) ? writes : writes.meet(had)),
  isEverywhere: (writes) => everywhere.coversAll(writes),
});

function follow(
  place: ChangePosition,
  seen: VersionVector,
  region: VersionVector,
  now: WriteSurvival,
): ChangePosition {
  const to = { seen, known: { life: 7, lsn: seen.total() }, since: 0 };
  return advanced(regained(place, now), to, region, now);
}

test('a position whose writes every region has needs no fallback', () => {
  const now = fate(at(9, 9), at(9, 9));
  const place = follow(START, at(3, 1), at(5, 5), now);
  expect(place).toMatchObject({ known: { life: 7, lsn: 4 }, footings: [] });
  expect(regained(place, now)).toBe(place);
});

test('a reader rewinds to before lost writes affected its results', () => {
  const early = follow(START, at(3, 1), at(3, 1), fate(at(9, 9), at(9, 9)));
  const middle = follow(early, at(4, 2), at(4, 5), fate(at(9, 9), at(4, 1)));
  const late = follow(middle, at(6, 2), at(6, 5), fate(at(9, 9), at(4, 1)));
  expect(late.footings).toHaveLength(2);
  const back = regained(late, fate(at(9, 1), at(4, 1)));
  expect(String(back.seen)).toBe(String(at(3, 1)));
  expect(back).toMatchObject({ known: START.known, footings: [] });
});

test('a rewound reader resumes only in a region with all surviving writes that it had seen', () => {
  const place = follow(START, at(3, 4), at(3, 5), fate(at(9, 9), at(1)));
  expect(place.demand).toBe(place.seen);
  const now = fate(at(9, 2), at(1));
  const back = regained(place, now);
  expect([back.seen, back.demand].map(String)).toEqual([at(), at(3, 2)].map(String));
  const onTheWay = follow(back, at(2, 1), at(4, 2), now);
  expect(String(onTheWay.demand)).toBe(String(at(3, 2)));
  const there = follow(onTheWay, at(4, 2), at(4, 2), now);
  expect(there.demand).toBe(there.seen);
});

test('a rewound reader does not wait for writes that are lost later', () => {
  const place = follow(START, at(3, 4), at(3, 5), fate(at(9, 9), at(1)));
  const back = regained(place, fate(at(9, 2), at(1)));
  const now = fate(at(2, 2), at(1));
  expect(String(regained(back, now).demand)).toBe(String(at(2, 2)));
});

test('under steady load the rewind position advances, slightly behind the reader', () => {
  let place = START;
  for (let n = 1; n < 50; n++) {
    place = follow(place, at(n), at(n), fate(at(99), at(Math.max(0, n - 5))));
    expect(place.footings.length).toBeLessThanOrEqual(2);
  }
  expect(place.footings[0]?.from.get(1)).toBeGreaterThan(30);
});

test('after all regions lost their disks, a reader resumes at the surviving writes', () => {
  const place = positionAfter(at(5, 5), START);
  const { seen, demand } = regained(place, fate(at(2, 9), at(2, 9)));
  expect([seen, demand].map(String)).toEqual([at(2, 5), at(2, 5)].map(String));
});

test('an etag keeps the whole position, and is valid only for its container and mode', () => {
  const footings = [{ from: at(1), restsOn: at(4, 4) }];
  const seen = at(2, 0, 70_000);
  const places = [{ ...START, seen, demand: at(3, 0, 70_000), footings }, START];
  const identity = { container: 'x', mode: 'latest' } as const;
  const etag = encodeChangeToken(SEAL, identity, { madeMs: 5, places });
  const text = (some: readonly ChangePosition[]) =>
    some.map((one) => `${one.rangeId} ${one.seen} / ${one.demand}`);
  expect(text(decodeChangeToken(SEAL, identity, etag).places)).toEqual(text(places));
  expect(decodeChangeToken(SEAL, identity, etag).places[0]?.footings[0]?.restsOn.get(2)).toBe(4);
  expect(decodeChangeToken(SEAL, identity, etag.slice(1, -1))).toMatchObject({ madeMs: 5 });
  expect(() => decodeChangeToken(SEAL, { ...identity, container: 'y' }, etag)).toThrow(
    'Invalid Continuation',
  );
  expect(() => decodeChangeToken(SEAL, { ...identity, mode: 'all' }, etag)).toThrow('Invalid Continuation');
});

describe('an etag of many ranges', () => {
  const identity = { container: 'x', mode: 'latest' } as const;
  const near = (lives: number, more: number) =>
    at(...Array.from({ length: lives }, (_, place) => 20_000_000 + more * (place % 8)));

  /** Each position depends on writes that not every region has. */
  function placesOf(ranges: number, lives: number): ChangePosition[] {
    const seen = near(lives, 0);
    const footings = [
      { from: near(lives, -900), restsOn: near(lives, 20) },
      { from: near(lives, -30), restsOn: near(lives, 70) },
    ];
    const known = { life: 4_000_000_000, lsn: 200_000_000 };
    return Array.from({ length: ranges }, (_, place) => {
      return { ...positionAfter(seen, { rangeId: `${60 + place}` }), known, footings };
    });
  }

  test.each([
    [64, 5],
    [64, 8],
    [16, 40],
  ])('survives a round trip: %i ranges, %i origins', (ranges, lives) => {
    const etag = encodeChangeToken(SEAL, identity, { madeMs: 5, places: placesOf(ranges, lives) });
    const { places } = decodeChangeToken(SEAL, identity, etag);
    expect(places).toHaveLength(ranges);
    expect(String(places.at(-1)?.footings[0]?.from)).toBe(String(near(lives, -900)));
    expect(String(places.at(-1)?.footings.at(-1)?.restsOn)).toBe(String(near(lives, 70)));
  });

  test('leaves room for the session token beside it: 64 ranges in 8 regions', () => {
    const places = placesOf(64, 8);
    const origins = Array.from({ length: 8 }, (_, place) => place + 1);
    const sessions = places.map(({ rangeId, seen }) =>
      formatSessionToken(rangeId, { version: 1, vector: seen }, origins),
    );
    const etag = encodeChangeToken(SEAL, identity, { madeMs: 5, places });
    // Node.js takes 16 KiB of headers.
    expect(etag.length + sessions.join(',').length).toBeLessThan(14_000);
  });
});

test('a vector in an etag may have non-consecutive origins', () => {
  const seen = new VersionVector([
    [2, 7],
    [3, 1],
    [1_000, 2 ** 49],
  ]);
  const places = [{ ...positionAfter(seen, START), demand: at(0, 9, 1) }];
  const identity = { container: 'x', mode: 'latest' } as const;
  const [place] = decodeChangeToken(
    SEAL,
    identity,
    encodeChangeToken(SEAL, identity, { madeMs: 5, places }),
  ).places;
  expect([place?.seen, place?.demand].map(String)).toEqual(['2:7 3:1 1000:562949953421312', '2:9 3:1']);
});

test('encoding refuses more positions than fit in a header', () => {
  const seen = at(...Array.from({ length: 200 }, () => 20_000_000));
  const places = Array.from({ length: 64 }, (_, place) => positionAfter(seen, { rangeId: `${place}` }));
  const identity = { container: 'x', mode: 'latest' } as const;
  expect(() => encodeChangeToken(SEAL, identity, { madeMs: 5, places })).toThrow('one range at a time');
});
