/** Query filters and sort orders. */
export {
  compileCommandFilter,
  compileElementTest,
  compileFilter,
  isValueCondition,
  type Matcher,
  prepareFilters,
} from './filter.ts';
export { explainMismatch } from './filter-report.ts';
export { type Ball, coverOf, SHAPE_MARK } from './geo-cells.ts';
export { checkGeoKeys } from './geo-keys.ts';
export { compileNearness, type Nearness, regionOf } from './geo-tests.ts';
export { comparedValues, distinctValues, distinctValuesAt, type ValueTest } from './path-walk.ts';
export { compileSearchKeys, fieldsOfRule, type SearchRule } from './search-keys.ts';
export { compileSort, type SortOrder } from './sort-order.ts';
export { compileStoredFilter, storedFilterOf } from './stored-filter.ts';
export { ownLanguagesOf, searchedTermsOf } from './text-search.ts';
export { indexedFormsOf, isIndexedText, isTextLanguage } from './text-terms.ts';
export { countWhile, isOperatorDoc, memberOf } from './value-tests.ts';
