/** The stages that start a pipeline with a vector search. They ignore their input. */
import { type Doc, firstName, isDoc, type MaybeValue, unsupported } from '../bson/index.ts';
import type { StageBuilder, StageBuilders } from './stage.ts';

const searching: StageBuilder = (spec, context, { name }) => {
  const { search } = context;
  if (search === undefined) throw unsupported(`In this place, ${name}`);
  return () => search(new Map([[name, spec]]));
};

export const SEARCH_STAGES: StageBuilders = { $search: searching, $vectorSearch: searching };

export const isSearchStage = (stage: MaybeValue): stage is Doc =>
  isDoc(stage) && Object.hasOwn(SEARCH_STAGES, firstName(stage) ?? '');
