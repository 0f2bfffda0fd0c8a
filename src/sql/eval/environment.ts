import { assert } from '../../base/index.ts';
import type { SearchPolicies } from '../../resource/index.ts';

/** The inputs of expressions besides rows and parameters. They are the same for all rows of one page. */
export interface QueryEnvironment {
  /** When the page was begun, in Unix milliseconds. */
  readonly nowMs: number;
  /** When the query's first page was begun, in Unix milliseconds. */
  readonly startedMs: number;
  /** Uniform in [0, 1). */
  readonly random: () => number;
  /** How the container interprets coordinates: as degrees on the Earth, or as units of a plane. */
  readonly geospatialType: GeospatialType;
  /** The container's full-text and vector policies. */
  readonly search: SearchPolicies;
}

/** The default for a container without full-text or vector policies. */
const NO_SEARCH: SearchPolicies = { embeddings: [], defaultLanguage: 'en', textPaths: [] };

export type GeospatialType = 'Geography' | 'Geometry';

/** The environment of a page that starts now. Without `startedMs`, it is the query's first page. */
export function beginEnvironment(
  runtime: { nowMs(): number; random(): number },
  { geospatialType = 'Geography', search = NO_SEARCH, startedMs }: Partial<QueryEnvironment> = {},
): QueryEnvironment {
  const nowMs = Math.floor(runtime.nowMs());
  return {
    nowMs,
    startedMs: startedMs ?? nowMs,
    random: () => runtime.random(),
    geospatialType,
    search,
  };
}

/**
 * A placeholder for constant folding, used when a text is compiled and when a client's plan is made. A
 * constant cannot depend on the environment, so every access fails an assertion.
 */
export const NO_ENVIRONMENT: QueryEnvironment = {
  get nowMs() {
    return unavailable();
  },
  get startedMs() {
    return unavailable();
  },
  random: () => unavailable(),
  get geospatialType() {
    return unavailable();
  },
  get search() {
    return unavailable();
  },
};

/** The environment for a client's plan, which may depend only on the container's search policies. */
export function planningEnvironment(search: SearchPolicies): QueryEnvironment {
  return Object.create(NO_ENVIRONMENT, { search: { value: search } }) as QueryEnvironment;
}

function unavailable(): never {
  assert(false, 'constant folding does not read the environment');
}
