/** Projections of `find` and of pipeline stages. */
export { compileProjection, compileReshapes, RESHAPES, type Reshape, stageParts } from './projection.ts';
