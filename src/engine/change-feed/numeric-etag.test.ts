import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { COUNT_LIMIT, formatNumericEtag, parseNumericEtag, SOURCE_LIMIT, TAG_LIMIT } from './numeric-etag.ts';

test('an ETag is a 64-bit integer, keeps its fields, and never overstates the secured writes', async () => {
  const etags = fc.record({
    count: fc.oneof(fc.nat(100), fc.integer({ min: 0, max: COUNT_LIMIT - 1 })),
    tag: fc.oneof(fc.constant(0), fc.integer({ min: 1 - TAG_LIMIT, max: TAG_LIMIT - 1 })),
    source: fc.nat(SOURCE_LIMIT),
    isCaughtUp: fc.boolean(),
  });
  const property = fc.property(etags, fc.nat(5_000), (fields, unsecured) => {
    const secured = Math.max(0, fields.count - unsecured);
    const text = formatNumericEtag({ ...fields, secured });
    const value = BigInt(text.slice(1, -1).replace('+', ''));
    expect(BigInt.asIntN(63, value)).toBe(BigInt(fields.tag) * BigInt(COUNT_LIMIT) + BigInt(fields.count));
    const parsed = parseNumericEtag(text);
    expect(parsed).toMatchObject(fields);
    expect(parsed.secured).toBeLessThanOrEqual(secured);
    expect(fields.count - parsed.secured).toBeLessThanOrEqual(8 * unsecured);
    expect(parseNumericEtag(formatNumericEtag(parsed))).toEqual(parsed);
  });
  await fc.assert(property, { numRuns: 300, seed: 1 });
});
