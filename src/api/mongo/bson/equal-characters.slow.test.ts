import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { sortedIndex } from '../../../index/index.ts';
import { doc, parseCollation } from './index.ts';

const CHARACTERS = Array.from({ length: 0x2fa20 }, (_, point) => String.fromCodePoint(point)).filter(
  (one) => !/[\p{Cn}\p{Cs}\p{Co}]/u.test(one),
);
const COLLATIONS = [
  { locale: 'en', strength: 3 },
  { locale: 'sv', strength: 1, caseLevel: true, numericOrdering: true },
];

test.each(COLLATIONS)(
  'a unique key calls two texts equal exactly if ICU does: %j',
  async (spec) => {
    const collation = parseCollation(doc(spec));
    const { compare } = collation;
    const index = sortedIndex({
      parts: [{ path: ['v'] }],
      collation: await collation.uniqueTable(async () => undefined),
    });
    const keyOf = (v) => [...index.uniqueKeysOf({ v }).keys()][0];
    const wrongAmong = (texts) => {
      const sorted = texts.toSorted(compare);
      const firstWithKey = new Map();
      return sorted.flatMap((text, at) => {
        const key = keyOf(text);
        const before = sorted[at - 1] ?? text;
        if (compare(before, text) === 0 && keyOf(before) !== key) return [['missed', before, text]];
        const first = firstWithKey.get(key) ?? text;
        firstWithKey.set(key, first);
        return compare(first, text) === 0 ? [] : [['false', first, text]];
      });
    };
    const decomposed = CHARACTERS.flatMap((one) => [one.normalize('NFD'), one.normalize('NFKD')]);
    const singles = [...new Set([...CHARACTERS, ...decomposed])];
    expect(wrongAmong(singles)).toEqual([]);
    const rare = fc.constantFrom(...'a𝐚𝑎ⓐé\u0301\u0323\u20d7⑩①⓪1𝟏㎝ｃｍ가\u1100\u1161྄ཀ⺁厂');
    const texts = await fc.sample(fc.array(rare, { maxLength: 3 }), { seed: 1, numRuns: 8_000 });
    expect(wrongAmong(texts.map((parts) => parts.join('')))).toEqual([]);
  },
  60_000,
);
