import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { bytesOf, streamOf } from '../../../../test/kit/hybrid-rows.ts';
import { runs } from '../../../../test/kit/properties.ts';
import { DatabaseError } from '../../../errors/index.ts';
import { parseBatch } from '../http/batch-body.ts';
import { toJsonText } from './binary-json.ts';
import { encodeResults } from './hybrid-row.ts';

/** Damages the samples at random: `decode` must succeed or refuse, and never fail in another way. */
async function fuzz(samples: Buffer[], decode: (bytes: Buffer) => unknown) {
  const edit = fc.tuple(fc.nat(), fc.nat(3), fc.uint8Array({ maxLength: 3 }));
  const property = fc.property(
    fc.constantFrom(...samples),
    fc.array(edit, { maxLength: 4 }),
    (sample, edits) => {
      const bytes = [...sample];
      for (const [place, removed, added] of edits)
        bytes.splice(1 + (place % bytes.length), removed, ...added);
      try {
        decode(Buffer.from(bytes));
      } catch (error) {
        expect(error).toBeInstanceOf(DatabaseError);
      }
    },
  );
  await fc.assert(property, { numRuns: runs(12_000) });
}

describe('binary JSON', () => {
  const VALUES = [
    ['e2 05 1f d0 d1 d2 e8', '[31,null,false,true,{}]'],
    ['e5 0c 02 c9 feff cb 0100000000002000', '[-2,9007199254740993]'],
    ['e1 cc 0000000000000080', '[-0]'],
    ['ea 0a 2c 83 `é"` 82 `pk` c3 04', '{"id":"é\\"","pk":"é\\""}'],
    ['e9 3f c1 0100 `x`', '{"_id":"x"}'],
    ['76 1032547698badcfe 1032547698badcfe', '"01234567-89AB-CDEF-0123-456789ABCDEF"'],
    ['7a 05 13 53 0c', '"2024-"'],
    ['7c 03 `a` 2008', '"abc"'],
    ['7e 02 c120', '"AA"'],
    ['71 01 01 fbf0', '"+/A="'],
    ['73 01 fe fbf0', '"-_A"'],
    ['f0 cd 01 0000c03f', '[1.5]'],
    ['f2 f0 d8 01 02 ff 02', '[[-1],[2]]'],
  ];
  const decode = (notation) => toJsonText(bytesOf(`80 ${notation}`)).toString();

  test.each(VALUES)('%s is %s', (notation, text) => expect(decode(notation)).toBe(text));

  test.each([
    ['truncated', 'c2 ffffffff'],
    ['does not point to a string', 'c3 01'],
    ['not finite', 'cc 000000000000f87f'],
    ['not UTF-8', '81 ff'],
    ['nested deeper', 'e1'.repeat(10_000)],
    ['too large', `e3 ffff c1 0080 ${'61'.repeat(0x8000)} ${'c304'.repeat(200)}`],
  ])('is refused: %s', (reason, notation) => expect(() => decode(notation)).toThrow(reason));

  test('damaged input gives valid JSON or a refusal', async () => {
    await fuzz(
      VALUES.map(([notation]) => bytesOf(`80 ${notation}`)),
      (bytes) => JSON.parse(toJsonText(bytes).toString()),
    );
  });
});

describe('HybridRow', () => {
  const UPSERT = bytesOf('81 7054e17f 47 14000000 02000000 05`["p"]` 05 80e92c81`x` 1408 07`Exclude` 030c');
  const DELETE = bytesOf('81 7054e17f 13 04000000 02000000 01`y` 0710`new` 01000000 1409 03`"e"`');

  test('operations are decoded with their options, and unknown fields are skipped', () => {
    expect(parseBatch(streamOf(UPSERT, DELETE))).toMatchObject([
      { type: 'Upsert', id: 'x', partitionKey: '["p"]', indexingDirective: 'Exclude', isMinimal: true },
      { type: 'Delete', id: 'y', partitionKey: undefined, ifMatch: '"e"', isMinimal: false },
    ]);
  });

  test('results are encoded', () => {
    const body = encodeResults([
      { statusCode: 201, requestCharge: 1, eTag: 'e', resourceBody: Buffer.alloc(300) },
      { statusCode: 429, requestCharge: 0, subStatusCode: 3200, retryAfterMilliseconds: 7 },
    ]);
    expect(body).toEqual(
      streamOf(
        bytesOf(`81 7154e17f 0f c9000000 00000000 0165 ac02 ${'00'.repeat(300)} 1006 000000000000f03f`),
        bytesOf('81 7154e17f 03 ad010000 800c0000 0b05 07000000 1006 0000000000000000'),
      ),
    );
  });

  test('a wrong checksum and a 101st operation are refused', () => {
    expect(() => parseBatch(streamOf(DELETE).fill(0, 19, 23))).toThrow('checksum');
    expect(() => parseBatch(streamOf(...Array(101).fill(DELETE)))).toThrow('more operations');
  });

  test('damaged streams and damaged rows are decoded or refused', async () => {
    await fuzz([streamOf(UPSERT, DELETE)], parseBatch);
    await fuzz([UPSERT, DELETE], (row) => parseBatch(streamOf(row)));
  });
});
