import { expect, test } from 'vitest';
import { finish } from '../base/index.ts';
import { type Access, intersection, NOTHING, type ScanAccess, UNKNOWN, union, unionSteps } from './access.ts';

const scan = (name: string): ScanAccess => ({
  kind: 'scan',
  pathId: Buffer.from(name),
  range: { from: Buffer.of(1), to: Buffer.of(2) },
  isPoint: true,
  isBelowArray: false,
  isExact: true,
});

test('an inexact access stays inexact in any union or intersection', () => {
  const either = union([scan('a'), scan('b')]);
  expect(either).toMatchObject({ kind: 'or', isExact: true });
  const filtered = intersection([either, UNKNOWN]);
  expect(filtered).toMatchObject({ kind: 'or', isExact: false });
  const alone: Access = union([filtered, NOTHING]);
  expect(alone).toMatchObject({ kind: 'or', isExact: false });
  expect(union([filtered, scan('c')])).toMatchObject({ kind: 'or', isExact: false });
  expect(union([intersection([scan('a'), UNKNOWN]), NOTHING])).toMatchObject({
    kind: 'scan',
    isExact: false,
  });
  expect(intersection([filtered, scan('c')])).toMatchObject({ kind: 'and', isExact: false });
});

test('many point lookups on a path are combined, with the same result in steps as at once', () => {
  const terms = Array.from({ length: 3_000 }, (_, i): ScanAccess => {
    const from = Buffer.of(i >> 8, i & 0xff);
    return { ...scan(i % 3 === 0 ? 'a' : 'b'), range: { from, to: from }, isExact: i !== 4 };
  });
  const access = union([...terms, scan('c')]);
  expect(access).toMatchObject({ kind: 'or', isExact: false });
  const [a, b, rest] = access.kind === 'or' ? access.terms : [];
  expect(rest).toEqual(scan('c'));
  expect(a).toMatchObject({
    kind: 'points',
    pathId: Buffer.from('a'),
    values: { size: 1_000 },
    isExact: true,
  });
  expect(b).toMatchObject({
    kind: 'points',
    pathId: Buffer.from('b'),
    values: { size: 2_000 },
    isExact: false,
  });
  const steps = unionSteps([...terms, scan('c')]);
  let pieces = 1;
  while (steps.next().done !== true) pieces++;
  expect(pieces).toBeGreaterThan(8);
  expect(finish(unionSteps([...terms, scan('c')]))).toEqual(access);
});
