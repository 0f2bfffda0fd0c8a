import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { runs } from '../../test/kit/properties.ts';
import { writeIsoTime } from './iso-time.ts';
import { ScratchBuffer } from './scratch-buffer.ts';

const [FIRST, LAST] = [Date.parse('0000-01-01T00:00:00.000Z'), Date.parse('9999-12-31T23:59:59.999Z')];

test('writes a time as toISOString does', async () => {
  const out = new ScratchBuffer();
  const monthStart = fc.tuple(fc.integer({ min: 1, max: 99 }), fc.nat(11), fc.constantFrom(-1, 0));
  const time = fc.oneof(
    fc.integer({ min: FIRST, max: LAST }),
    monthStart.map(([century, month, offset]) => Date.UTC(100 * century, month) + offset),
  );
  const property = fc.property(time, (ms) => {
    writeIsoTime(out, ms);
    expect(`${out.take()}Z`).toBe(new Date(ms).toISOString());
  });
  await fc.assert(property, { numRuns: runs(8000), examples: [[FIRST], [LAST], [0], [-1]] });
});
