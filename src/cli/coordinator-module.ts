/** Loaded on demand. A dynamic import of `cluster/index.ts` would load all that the index names. */
export { askCoordinator } from '../cluster/index.ts';
