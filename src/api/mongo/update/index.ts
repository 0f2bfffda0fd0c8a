/** Updates of documents, and the edits by which regions merge them. */
// Regions load this file at their start, and need the filters of partial indexes as early as the updates.
export { compileSearchKeys, compileStoredFilter } from '../match/index.ts';
export { descriptionSteps } from './description.ts';
export { decodeForUpdate, PartialDocument } from './partial-document.ts';
export { compileReplacement, compileUpdate, equalitiesOf, type Updater } from './updater.ts';
export { openMongoWorkspace } from './workspace.ts';
