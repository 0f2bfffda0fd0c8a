/** Projections of `find` and of pipeline stages. */
export {
  compileProjection,
  compileReshapes,
  compileSelection,
  isSelection,
  RESHAPES,
  type Reshape,
  stageParts,
} from './projection.ts';
