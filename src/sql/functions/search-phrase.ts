import { isJsonObject } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { Value } from '../../scan/index.ts';

/** A phrase of the `FullTextContains` functions. Each of its words may differ by `distance` edits. */
export interface SearchPhrase {
  readonly term: string;
  readonly distance: number;
}

const DISTANCE_MAX = 2;

/**
 * Reads texts, and objects such as `{term: "bycycle", distance: 2}`. Undefined if an operand is neither.
 * @throws DatabaseError `BadRequest` for a distance other than 0, 1 or 2.
 */
export function searchPhrasesOf(operands: readonly Value[]): SearchPhrase[] | undefined {
  const phrases: SearchPhrase[] = [];
  for (const operand of operands) {
    const { term, distance = 0 } = isJsonObject(operand) ? operand : { term: operand, distance: 0 };
    if (typeof term !== 'string') return undefined;
    if (
      typeof distance !== 'number' ||
      !Number.isInteger(distance) ||
      distance < 0 ||
      distance > DISTANCE_MAX
    )
      throw new DatabaseError('BadRequest', 'The distance of a fuzzy search term must be 0, 1 or 2.');
    phrases.push({ term, distance });
  }
  return phrases;
}
