/** Access paths for spatial and full-text conditions. Most give a superset, which the items must confirm. */
import { rounded, type Steps } from '../../base/index.ts';
import {
  type AnalyzedText,
  analyzePhraseSteps,
  EARTH,
  equalRange,
  PLANE,
  readShapeSteps,
} from '../../index/index.ts';
import {
  type Access,
  type IndexCoverage,
  intersection,
  NOTHING,
  nearShape,
  termScan,
  UNKNOWN,
  union,
} from '../../scan/index.ts';
import type { Frame } from '../binder/binder.ts';
import { analyzerAt } from '../functions/search-functions.ts';
import { searchPhrasesOf } from '../functions/search-phrase.ts';
import type { CellsCondition, WordsCondition } from './condition.ts';

/** Finds the grid cells in which a matching geometry may lie. The items must still be tested. */
export function* cellsSteps(
  { path, shape, reach }: CellsCondition,
  indexes: IndexCoverage,
  frame: Frame,
): Steps<Access> {
  const { indexed, grid } = indexes.coverage(path.segments);
  if (!indexed || grid === undefined) return UNKNOWN;
  const isEarth = frame.environment.geospatialType === 'Geography';
  const value = yield* frame.work.settled(() => shape(frame));
  // Self-intersection is not checked here. The function detects it, and is then undefined for every item.
  const parsed = value === undefined ? undefined : yield* readShapeSteps(value, isEarth ? EARTH : PLANE);
  const limit = reach === undefined ? 0 : rounded(yield* frame.work.settled(() => reach(frame)));
  if (parsed?.kind !== 'shape' || typeof limit !== 'number' || limit < 0) return NOTHING;
  return nearShape(path, { shape: parsed.shape, reach: limit, isEarth }, indexes);
}

/** Finds phrases by their words. For a phrase of several words, the text must confirm their order. */
export function* wordsSteps(
  { path, property, phrases, isAny }: WordsCondition,
  indexes: IndexCoverage,
  frame: Frame,
): Steps<Access> {
  if (!indexes.coverage(path.segments).indexed) return UNKNOWN;
  const analyzer = analyzerAt(frame.environment, property);
  const values = yield* frame.work.settled(() => phrases.map((phrase) => phrase(frame)));
  const sought = searchPhrasesOf(values);
  // As in the functions themselves, one operand that is no phrase makes the result undefined.
  if (sought === undefined) return NOTHING;
  const found: Access[] = [];
  for (const { term, distance } of sought) {
    const phrase = yield* analyzePhraseSteps(analyzer, term);
    const scans = soughtWords(phrase).map((word) => termScan(path, equalRange(word), true));
    if (scans.length === 0) found.push(NOTHING);
    else if (distance > 0) found.push(UNKNOWN);
    else found.push(intersection(phrase.length === 1 ? scans : [...scans, UNKNOWN]));
  }
  return isAny ? union(found) : intersection(found);
}

/** Only the first words of a long phrase are looked up: they narrow the candidates enough. */
const SOUGHT_MAX = 64;

/** The distinct words to look up for a phrase; empty if no text can match it. */
export function soughtWords(phrase: AnalyzedText): string[] {
  return [...new Set(phrase.slice(0, SOUGHT_MAX))].filter((word) => word !== undefined);
}
