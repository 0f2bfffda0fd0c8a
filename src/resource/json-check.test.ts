import * as fc from 'fast-check';
import { expect, test, vi } from 'vitest';
import { spelledObject } from '../../test/kit/json-spellings.ts';
import { runs } from '../../test/kit/properties.ts';
import { DatabaseError } from '../errors/index.ts';
import { checkJson } from './json-check.ts';

function isTaken(text: Buffer): boolean {
  try {
    checkJson(text);
    return true;
  } catch (error) {
    if (!(error instanceof DatabaseError)) throw error;
    // This error is only for out-of-range numbers, which are valid JSON.
    return error.message.includes('out of range') && isParsed(text);
  }
}

function isParsed(text: Buffer): boolean {
  try {
    JSON.parse(text.toString('latin1'));
    return true;
  } catch {
    return false;
  }
}

test('mutated JSON is accepted exactly when JSON.parse accepts it', async () => {
  const byte = fc.oneof(fc.constantFrom(...Buffer.from('{}[]",:\\ -+.0123eEutn\0\n\v\x1f\x7f')), fc.nat(255));
  const edit = fc.tuple(fc.nat(), fc.nat(2), fc.array(byte, { maxLength: 2 }));
  await fc.assert(
    fc.property(spelledObject, fc.array(edit, { maxLength: 12 }), (whole, edits) => {
      expect(isTaken(Buffer.from(whole))).toBe(true);
      for (const [place, removed, added] of edits) {
        const bytes = [...Buffer.from(whole)];
        bytes.splice(place % bytes.length, removed, ...added);
        for (const text of [Buffer.from(bytes), Buffer.from(bytes.slice(0, place % (bytes.length + 1)))])
          expect(isTaken(text), text.toString()).toBe(isParsed(text));
      }
    }),
    { numRuns: runs(300) },
  );
});

test('all short texts of syntax characters are accepted exactly when JSON.parse accepts them', () => {
  const signs = [...'{}[]",:\\-.01e '];
  const wrong: string[] = [];
  for (
    let texts = [''];
    (texts[0] as string).length <= 3;
    texts = texts.flatMap((t) => signs.map((s) => t + s))
  ) {
    wrong.push(...texts.filter((text) => isTaken(Buffer.from(text)) !== isParsed(Buffer.from(text))));
  }
  expect(wrong).toEqual([]);
});

test.each([0x21, 0x23, 0x5d, 0x80, 0xff])('no byte is missed in a long string of the byte %i', (filler) => {
  const wrong: number[][] = [];
  for (let place = 62; place < 70; place++) {
    for (let byte = 0; byte < 256; byte++) {
      const text = Buffer.concat([Buffer.from('"'), Buffer.alloc(80, filler), Buffer.from('"')]);
      text[place] = byte;
      if (isTaken(text) !== isParsed(text)) wrong.push([place, byte]);
    }
  }
  expect(wrong).toEqual([]);
});

test('only the members of the outermost object are reported', () => {
  const text = Buffer.from(' { "a" : {"b":1} ,"c":[{"d":2}] } ');
  const told: string[] = [];
  checkJson(text, (nameFrom, nameTo, from, to) => {
    told.push(text.toString('utf8', nameFrom, nameTo), text.toString('utf8', from, to));
  });
  expect(told).toEqual(['"a"', '{"b":1}', '"c"', '[{"d":2}]']);
});

test('escapes are checked without decoding them to strings', () => {
  const text = Buffer.from(`"${'\\u4e2d\\n'.repeat(100)}"`);
  const decode = vi.spyOn(text, 'toString');
  checkJson(text);
  expect(decode).not.toHaveBeenCalled();
});

test('a byte in an escape is accepted exactly when JSON.parse accepts it', () => {
  const wrong: number[][] = [];
  for (let place = 2; place < 7; place++) {
    for (let byte = 0; byte < 256; byte++) {
      const text = Buffer.from('"\\u00e9"');
      text[place] = byte;
      if (isTaken(text) !== isParsed(text)) wrong.push([place, byte]);
    }
  }
  expect(wrong).toEqual([]);
});
