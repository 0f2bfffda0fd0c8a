/** Regular expressions and substring search at a bounded cost, for every query language. */

export { type CompiledPattern, compilePattern } from './compiled-pattern.ts';
export {
  areAllShort,
  checkCost,
  compileRegex,
  effortOf,
  groupCountOf,
  isAutomaton,
  isShort,
  type Regex,
  searchFor,
} from './regex.ts';
export { lastPlaceSteps, placeSteps, searchEffort } from './substring-search.ts';
