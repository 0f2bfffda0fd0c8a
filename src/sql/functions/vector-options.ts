import { isJsonObject, type Json } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { VECTOR_DATA_TYPES, VECTOR_DISTANCE_FUNCTIONS, type VectorEmbedding } from '../../resource/index.ts';
import type { Value } from '../../scan/index.ts';
import { lastPrepared } from './built-in-function.ts';

/** The options of a VectorDistance call, which override the property's policy. */
export interface VectorOptions {
  readonly distanceFunction: VectorEmbedding['distanceFunction'];
  /** The size of the search's candidate list, as a multiple of the result size: 1 to 100. */
  readonly searchListSizeMultiplier: number;
}

const SEARCH_LIST_SIZE_MULTIPLIER_DEFAULT = 10;

interface Option {
  readonly isValid: (value: Json) => boolean;
  readonly takes: string;
  /** For a numeric option, its inclusive bounds. */
  readonly range?: readonly [min: number, max: number];
}

function oneOf(words: readonly string[]): Option {
  return {
    isValid: (value) => typeof value === 'string' && words.includes(value.toLowerCase()),
    takes: `one of ${words.join(', ')}`,
  };
}

function between(min: number, max: number): Option {
  return {
    isValid: (value) => typeof value === 'number' && value >= min && value <= max,
    takes: `a number from ${min} to ${max}`,
    range: [min, max],
  };
}

/** All documented options. Those that `VectorOptions` lacks are validated but have no effect. */
const OPTIONS = new Map<string, Option>([
  ['distanceFunction', oneOf(VECTOR_DISTANCE_FUNCTIONS)],
  ['dataType', oneOf(VECTOR_DATA_TYPES)],
  ['searchListSizeMultiplier', between(1, 100)],
  ['quantizedVectorListMultiplier', between(1, 100)],
  ['filterPriority', between(0, 1)],
]);

/** A sentence that says why the options are invalid; undefined if they are valid. */
export function optionsProblem(given: Value): string | undefined {
  if (given === undefined) return undefined;
  if (!isJsonObject(given)) return 'VectorDistance: the options, its fourth argument, are an object.';
  for (const [name, value] of Object.entries(given)) {
    const option = OPTIONS.get(name);
    if (option === undefined) {
      return `VectorDistance: there is no option '${name}', only ${[...OPTIONS.keys()].join(', ')}.`;
    }
    if (option.isValid(value)) continue;
    if (typeof value !== 'number' || option.range === undefined) {
      return `VectorDistance: the option ${name} takes ${option.takes}.`;
    }
    const [min, max] = option.range;
    return (
      `The '${name}' value ${value} specified in the VectorDistance function is outside the supported ` +
      `range. The value must be between ${min} and ${max}.`
    );
  }
  return undefined;
}

function checkOptions(given: Value): Partial<VectorOptions> {
  const problem = optionsProblem(given);
  if (problem !== undefined) throw new DatabaseError('BadRequest', problem);
  if (!isJsonObject(given)) return {};
  const { distanceFunction: named, searchListSizeMultiplier: multiplier } = given;
  const distanceFunction = VECTOR_DISTANCE_FUNCTIONS.find((one) => one === String(named).toLowerCase());
  return {
    ...(distanceFunction === undefined ? {} : { distanceFunction }),
    ...(typeof multiplier === 'number' ? { searchListSizeMultiplier: multiplier } : {}),
  };
}

/**
 * Returns a function that completes a call's options from the property's policy.
 * @throws DatabaseError `BadRequest` for an unknown or invalid option, so that a typo does not go unnoticed.
 */
export function vectorOptionsReader(): (given: Value, embedding?: VectorEmbedding) => VectorOptions {
  const check = lastPrepared(checkOptions);
  return (given, embedding) => ({
    distanceFunction: embedding?.distanceFunction ?? 'cosine',
    searchListSizeMultiplier: SEARCH_LIST_SIZE_MULTIPLIER_DEFAULT,
    ...check(given),
  });
}

/** @throws DatabaseError `BadRequest` for anything but a boolean and undefined. */
export function checkBruteForce(given: Value): void {
  if (given !== undefined && typeof given !== 'boolean')
    throw new DatabaseError(
      'BadRequest',
      'VectorDistance: whether to compare with every vector, its third argument, is a boolean.',
    );
}
