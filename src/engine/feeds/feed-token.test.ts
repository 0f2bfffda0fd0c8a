import { describe, expect, test } from 'vitest';
import { TokenSeal } from '../requests/token-seal.ts';
import { decodeFeedToken, encodeFeedToken, type FeedToken, segmentsOf, stepsAfter } from './feed-token.ts';

const SEAL = new TokenSeal('secret');
const TEXT = 'SELECT * FROM c';
const IDENTITY = { container: 'N3mxAJ43ebE=', queryText: TEXT, partitionKey: undefined };
const at = (min: string, max: string) => ({ range: { min, max } });
const inner = (text: string) => Buffer.from(text).toString('base64url');

/** Range and continuation of every step, in a form that reads well. */
function steps(records: readonly { range: { min: string; max: string } }[], token?: FeedToken): string[] {
  return stepsAfter(records, token).map((step) => {
    const { min, max } = step.range;
    return `${min}-${max}${step.inner === undefined ? '' : ` from ${Buffer.from(step.inner, 'base64url')}`}`;
  });
}

describe('the remaining ranges of a feed', () => {
  const four = [at('', '4'), at('4', '8'), at('8', 'C'), at('C', 'FF')];
  const token = { startedMs: 1, segments: [{ ...at('4', '8'), inner: inner('x') }] };

  test('are all ranges when there is no token', () => {
    expect(steps(four)).toEqual(['-4', '4-8', '8-C', 'C-FF']);
  });

  test('are the rest of the current partition, and the partitions after it', () => {
    expect(steps(four, token)).toEqual(['4-8 from x', '8-C', 'C-FF']);
    const notBegun = { startedMs: 1, segments: [{ ...at('8', 'C'), inner: undefined }] };
    expect(steps(four, notBegun)).toEqual(['8-C', 'C-FF']);
  });

  test('after a split, the children of a partly read range are read together', () => {
    const split = [at('', '4'), at('4', '6'), at('6', '8'), at('8', 'FF')] as const;
    const left = stepsAfter(split, token);
    expect(steps(split, token)).toEqual(['4-8 from x', '8-FF']);
    expect(left[0]?.records).toEqual([split[1], split[2]]);
    // The page after that goes on in the same manner.
    const [first, ...others] = left;
    const segments = segmentsOf([{ ...(first as (typeof left)[number]), inner: inner('y') }, ...others]);
    expect(steps(split, { startedMs: 1, segments })).toEqual(['4-8 from y', '8-FF']);
  });

  test('a client that asks each child by id gets the rest of the parent from the first child', () => {
    const split = [at('', '4'), at('4', '6'), at('6', '8'), at('8', 'FF')] as const;
    const [first] = stepsAfter([split[1]], token, split);
    expect(first).toEqual({
      records: [split[1], split[2]],
      range: { min: '4', max: '8' },
      inner: inner('x'),
    });
    expect(stepsAfter([split[2]], token, split)).toEqual([
      { records: [split[2]], range: { min: '6', max: '6' }, inner: undefined },
    ]);
    // Each child reads its own part of a range that was not begun.
    const notBegun = { startedMs: 1, segments: [{ ...at('4', '8'), inner: undefined }] };
    expect(stepsAfter([split[2]], notBegun, split)).toEqual([
      { records: [split[2]], range: { min: '6', max: '8' }, inner: undefined },
    ]);
  });

  test('after a merge each former range resumes at its own position', () => {
    expect(steps([at('', '8'), at('8', 'FF')], token)).toEqual(['4-8 from x', '8-FF']);
  });
});

describe('tokens', () => {
  const token: FeedToken = {
    startedMs: 1_700_000_000_000,
    segments: [
      { ...at('', '1FFFFFFFFFFFFFFFFFFFFFFFFFFFFFFF'), inner: inner('place') },
      { ...at('1FFFFFFFFFFFFFFFFFFFFFFFFFFFFFFF', 'FF'), inner: undefined },
    ],
  };
  const text = encodeFeedToken(SEAL, IDENTITY, token);

  test('survive a round trip, fit a header, and belong to one query of one container', () => {
    expect(decodeFeedToken(SEAL, IDENTITY, text)).toEqual(token);
    expect(text).toMatch(/^[\w-]{1,1024}$/);
    const others = [
      { queryText: `${TEXT} WHERE c.a` },
      { container: 'AAAAAAAAAAE=' },
      { partitionKey: ['p5'] },
    ];
    for (const other of others)
      expect(() => decodeFeedToken(SEAL, { ...IDENTITY, ...other }, text)).toThrow(
        'Invalid Continuation Token',
      );
  });

  test('are refused after any change or truncation', () => {
    for (let i = 0; i < text.length; i++) {
      const other = text.charAt(i) === 'A' ? 'B' : 'A';
      const changed = text.slice(0, i) + other + text.slice(i + 1);
      expect(() => decodeFeedToken(SEAL, IDENTITY, changed)).toThrow('Invalid Continuation Token');
      expect(() => decodeFeedToken(SEAL, IDENTITY, text.slice(0, i))).toThrow('Invalid Continuation Token');
    }
  });
});
