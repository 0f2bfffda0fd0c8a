/**
 * What spatial and full-text indexes can tell of a condition: mostly only which items must be loaded.
 */
import { rounded, type Steps } from '../../base/index.ts';
import {
  type AnalyzedText,
  analyzePhraseSteps,
  analyzerFor,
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
import { languageOf } from '../functions/search-functions.ts';
import type { CellsCondition, WordsCondition } from './condition.ts';

/** Cells where geometries may be that are near; their items tell. */
export function* cellsSteps(
  { path, shape, reach }: CellsCondition,
  indexes: IndexCoverage,
  frame: Frame,
): Steps<Access> {
  const { indexed, grid } = indexes.coverage(path.segments);
  if (!indexed || grid === undefined) return UNKNOWN;
  const isEarth = frame.environment.geospatialType === 'Geography';
  const value = yield* frame.work.settled(() => shape(frame));
  // Whether its rings cross is seen by the function, which then has no value for any item.
  const parsed = value === undefined ? undefined : yield* readShapeSteps(value, isEarth ? EARTH : PLANE);
  const limit = reach === undefined ? 0 : rounded(yield* frame.work.settled(() => reach(frame)));
  if (parsed?.kind !== 'shape' || typeof limit !== 'number' || limit < 0) return NOTHING;
  return nearShape(path, { shape: parsed.shape, reach: limit, isEarth }, indexes);
}

/** Phrases by their words: where those are found, the text tells whether they stand as they should. */
export function* wordsSteps(
  { path, property, phrases, isAny }: WordsCondition,
  indexes: IndexCoverage,
  frame: Frame,
): Steps<Access> {
  if (!indexes.coverage(path.segments).indexed) return UNKNOWN;
  const analyzer = analyzerFor(languageOf(frame.environment, property));
  const values = yield* frame.work.settled(() => phrases.map((phrase) => phrase(frame)));
  // As the functions have it: one that is no text leaves all without a value.
  if (!values.every((value) => typeof value === 'string')) return NOTHING;
  const found: Access[] = [];
  for (const value of values) {
    const phrase = yield* analyzePhraseSteps(analyzer, value);
    const scans = soughtWords(phrase).map((word) => termScan(path, equalRange(word), true));
    if (scans.length === 0) found.push(NOTHING);
    else found.push(intersection(phrase.length === 1 ? scans : [...scans, UNKNOWN]));
  }
  return isAny ? union(found) : intersection(found);
}

/** The first words of a long phrase leave few enough texts to look at. */
const SOUGHT_MAX = 64;

/** Words that a text with the phrase has, each once; none when nothing has it. */
export function soughtWords(phrase: AnalyzedText): string[] {
  return [...new Set(phrase.slice(0, SOUGHT_MAX))].filter((word) => word !== undefined);
}
