/** Updates of documents, and the edits by which regions merge them. */
export { describeUpdate } from './edits.ts';
export { compileUpdate, type Updater } from './updater.ts';
