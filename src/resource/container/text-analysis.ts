/** The settings of a full-text policy that adjust how a property's text becomes terms. */
import type { Json, JsonObject } from '../../base/index.ts';

const STOP_LISTS = ['none', 'basic', 'extended'] as const;
const FILTERS = ['lowercase', 'stop', 'stem'];

/** Index rules store it, so a field must keep its meaning. */
export interface TextAnalysis {
  readonly stopList: (typeof STOP_LISTS)[number];
  /** Stop words besides those of the list, and words of the list that are none. Sorted, in lower case. */
  readonly added: readonly string[];
  readonly removed: readonly string[];
  readonly stems: boolean;
}

const isTexts = (value: Json | undefined): value is string[] =>
  Array.isArray(value) && value.every((one) => typeof one === 'string');

/** For each field of a `defaultSpec` or a path: whether Orrery honours a value. */
export const ANALYSIS_FIELDS: Readonly<Record<string, (value: Json) => boolean>> = {
  stopWordListKind: (value) => STOP_LISTS.some((one) => one === value),
  addStopWords: isTexts,
  removeStopWords: isTexts,
  tokenizer: (value) => value === 'word',
  filters: (value) =>
    isTexts(value) && value.includes('lowercase') && value.every((one) => FILTERS.includes(one)),
};

/** `spec` has a path's own settings over those of the `defaultSpec`. Undefined for the usual analysis. */
export function textAnalysisOf(spec: JsonObject): TextAnalysis | undefined {
  const filters = isTexts(spec.filters) ? spec.filters : FILTERS;
  const wordsOf = (value: Json | undefined): string[] =>
    filters.includes('stop') && isTexts(value) ? value.map((word) => word.toLowerCase()).sort() : [];
  const named = STOP_LISTS.find((one) => one === spec.stopWordListKind) ?? 'extended';
  const stopList = filters.includes('stop') ? named : 'none';
  const [added, removed] = [wordsOf(spec.addStopWords), wordsOf(spec.removeStopWords)];
  const stems = filters.includes('stem');
  const isUsual = stopList === 'extended' && stems && added.length + removed.length === 0;
  return isUsual ? undefined : { stopList, added, removed, stems };
}
