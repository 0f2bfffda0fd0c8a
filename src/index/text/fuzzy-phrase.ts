import { StepCounter, type Steps } from '../../base/index.ts';
import { analyzePhraseSteps, type TextAnalyzer } from './text-analyzer.ts';

/** The words compared between two yields. */
const COMPARED_PER_STEP = 2_048;

/** Whether the text contains the phrase, if each word may have `editsMax` typos, or another inflection. */
export function* containsFuzzySteps(
  analyzer: TextAnalyzer,
  given: { readonly text: string; readonly phrase: string },
  editsMax: number,
): Steps<boolean> {
  const text = yield* analyzer.unstemmed.analyzeSteps(given.text);
  const phrase = yield* analyzePhraseSteps(analyzer.unstemmed, given.phrase);
  const textStems = yield* analyzer.analyzeSteps(given.text);
  const phraseStems = yield* analyzePhraseSteps(analyzer, given.phrase);
  const compared = new StepCounter(COMPARED_PER_STEP);
  for (let start = 0; phrase.length > 0 && start + phrase.length <= text.length; start++) {
    const differsAt = phrase.findIndex((wanted, at) => {
      const word = text[start + at];
      if (wanted === undefined || textStems[start + at] === phraseStems[at]) return false;
      return word === undefined || !isWithin(word, wanted, editsMax);
    });
    if (differsAt < 0) return true;
    compared.add(differsAt + 1);
    if (compared.isDue()) yield;
  }
  return false;
}

/** Whether at most `edits` insertions, deletions, substitutions or swaps of neighbours turn `a` into `b`. */
function isWithin(a: string, b: string, edits: number): boolean {
  if (a === b) return true;
  if (edits === 0 || Math.abs(a.length - b.length) > edits) return false;
  let same = 0;
  while (a[same] === b[same]) same++;
  const restIsWithin = (skipA: number, skipB: number): boolean =>
    isWithin(a.slice(same + skipA), b.slice(same + skipB), edits - 1);
  const isSwap = a[same] === b[same + 1] && a[same + 1] === b[same];
  return restIsWithin(1, 1) || restIsWithin(1, 0) || restIsWithin(0, 1) || (isSwap && restIsWithin(2, 2));
}
