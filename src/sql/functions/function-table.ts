import { ARRAY_FUNCTIONS } from './array-functions.ts';
import type { BuiltInFunction, FunctionFamily } from './built-in-function.ts';
import { CONDITIONAL_FUNCTIONS } from './conditional-functions.ts';
import { CONVERSION_FUNCTIONS } from './conversion-functions.ts';
import { DATE_TIME_FUNCTIONS } from './date-time-functions.ts';
import { INTEGER_FUNCTIONS } from './integer-functions.ts';
import { ITEM_FUNCTIONS } from './item-functions.ts';
import { MATH_FUNCTIONS } from './math-functions.ts';
import { REGEX_FUNCTIONS } from './regex-functions.ts';
import { FULL_TEXT_FUNCTIONS, VECTOR_FUNCTIONS } from './search-functions.ts';
import { SPATIAL_FUNCTIONS } from './spatial-functions.ts';
import { STRING_FUNCTIONS } from './string-functions.ts';
import { TYPE_FUNCTIONS } from './type-functions.ts';

/** Every built-in scalar function, in the order of the reference page. A new family is a line here. */
export const FUNCTION_FAMILIES: readonly FunctionFamily[] = [
  TYPE_FUNCTIONS,
  CONDITIONAL_FUNCTIONS,
  STRING_FUNCTIONS,
  REGEX_FUNCTIONS,
  CONVERSION_FUNCTIONS,
  MATH_FUNCTIONS,
  INTEGER_FUNCTIONS,
  ARRAY_FUNCTIONS,
  DATE_TIME_FUNCTIONS,
  ITEM_FUNCTIONS,
  SPATIAL_FUNCTIONS,
  FULL_TEXT_FUNCTIONS,
  VECTOR_FUNCTIONS,
];

/** Alternative function names that the service also accepts. */
export const FUNCTION_ALIASES: Readonly<Record<string, string>> = {
  CONTAINSALLCI: 'CONTAINS_ALL_CI',
  CONTAINSALLCS: 'CONTAINS_ALL_CS',
  CONTAINSANYCI: 'CONTAINS_ANY_CI',
  CONTAINSANYCS: 'CONTAINS_ANY_CS',
  INTBITWISEAND: 'INTBITAND',
  INTBITWISELEFTSHIFT: 'INTBITLEFTSHIFT',
  INTBITWISENOT: 'INTBITNOT',
  INTBITWISEOR: 'INTBITOR',
  INTBITWISERIGHTSHIFT: 'INTBITRIGHTSHIFT',
  INTBITWISEXOR: 'INTBITXOR',
  IS_BOOLEAN: 'IS_BOOL',
};

const FUNCTIONS = new Map(
  FUNCTION_FAMILIES.flatMap((family) => family.functions).map((each) => [each.name, each]),
);
for (const [alias, name] of Object.entries(FUNCTION_ALIASES)) {
  const found = FUNCTIONS.get(name);
  if (found !== undefined) FUNCTIONS.set(alias, found);
}

/** Looks a function up by name, ignoring case. */
export function findFunction(name: string): BuiltInFunction | undefined {
  // Most names are already in upper case.
  return FUNCTIONS.get(name) ?? FUNCTIONS.get(name.toUpperCase());
}
