/** Query filters and sort orders. */
export { compileElementTest, compileFilter, isValueCondition, type Matcher } from './filter.ts';
export { explainMismatch } from './filter-report.ts';
export { checkGeoKeys } from './geo-keys.ts';
export { compileNearness } from './geo-tests.ts';
export { distinctValues, type ValueTest } from './path-walk.ts';
export { compileSort, type SortOrder } from './sort-order.ts';
export { compileStoredFilter, storedFilterOf } from './stored-filter.ts';
export { ownLanguagesOf } from './text-search.ts';
export { indexedFormsOf, isIndexedText, isTextLanguage } from './text-terms.ts';
export { countWhile, isOperatorDoc, memberOf } from './value-tests.ts';
