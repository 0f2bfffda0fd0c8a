/** Updates of documents, and the edits by which regions merge them. */
export { describeUpdate } from './description.ts';
export { compileUpdate, type Updater } from './updater.ts';
export { openMongoWorkspace } from './workspace.ts';
