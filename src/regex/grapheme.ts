/** `\X`: one extended grapheme cluster, by the grammar of Unicode's annex 29. */
import type { PatternNode } from './pattern-node.ts';

const one = (members: RegExp): PatternNode => ({
  kind: 'member',
  matches: (code) => members.test(String.fromCodePoint(code)),
});
const all = (...parts: PatternNode[]): PatternNode => ({ kind: 'sequence', parts });
const either = (...options: PatternNode[]): PatternNode => ({ kind: 'choice', options });
const any = (part: PatternNode): PatternNode => ({
  kind: 'repetition',
  part,
  count: { min: 0, max: Number.POSITIVE_INFINITY, isLazy: false },
});

const EXTEND = one(/\p{Grapheme_Extend}|\p{Emoji_Modifier}|\p{Mc}|\u200d/u);
const PICTURE = one(/\p{Extended_Pictographic}/u);
const FLAG_HALF = one(/\p{Regional_Indicator}/u);
const LEADING_JAMO = one(/[\u1100-\u115f\ua960-\ua97c]/);
const LATER_JAMO = one(/[\u1160-\u11ff\ud7b0-\ud7fb]/);
const SYLLABLE = all(
  any(LEADING_JAMO),
  either(one(/[\uac00-\ud7a3]/), LATER_JAMO, LEADING_JAMO),
  any(LATER_JAMO),
);
const EMOJI = all(PICTURE, any(all(any(EXTEND), one(/\u200d/), PICTURE)));

export const GRAPHEME: PatternNode = {
  kind: 'atomic',
  part: either(
    all(one(/\r/), one(/\n/)),
    one(/[\p{Cc}\p{Zl}\p{Zp}]/u),
    all(either(SYLLABLE, all(FLAG_HALF, FLAG_HALF), EMOJI, one(/./su)), any(EXTEND)),
  ),
};
