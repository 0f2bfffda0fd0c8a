import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { doc, encodeDocument } from '../bson/index.ts';
import { Fields } from '../fields.ts';
import { firstKeyAt } from './event-key.ts';
import { decodeToken, TokenPacker } from './resume-token.ts';
import { updatePosition } from './stream-position.ts';

const HEAD = { key: firstKeyAt(0), mark: 'event', watched: { database: 'shop' } };
const encode = (position) => new TokenPacker().encode(position, HEAD);

test('a resumed position gives the same tokens as the original, through the same changes', async () => {
  const texts = fc.constantFrom('etag', 'seen', 'delivered', 'rewindEtag', 'startKey');
  const times = fc.constantFrom('definedMs', 'renamedMs');
  const change = fc.oneof(
    fc.tuple(texts, fc.constantFrom('', 'x', undefined)),
    fc.tuple(times, fc.constantFrom(0, 1, undefined)),
  );
  const changes = fc.array(fc.tuple(fc.constantFrom(...'abcd'), change), { minLength: 30 });
  await fc.assert(
    fc.property(changes, (all) => {
      const original = { collections: new Map() };
      let resumed = { collections: new Map() };
      for (const [rid, [field, value]] of all) {
        for (const position of [original, resumed]) updatePosition(position, rid, { [field]: value });
        const token = encode(resumed);
        expect(token).toEqual(encode(original));
        resumed = decodeToken(new Fields('token', token)).position;
      }
    }),
  );
});

test('a position without the head of a token is invalid', () => {
  const _data = encodeDocument(doc({ etags: doc() })).toString('base64url');
  expect(() => decodeToken(new Fields('token', doc({ _data })))).toThrow('The resume token is not valid');
});
