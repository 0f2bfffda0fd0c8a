import type { Json } from '../base/index.ts';

/** A SQL query as a client sends it. */
export interface QuerySpec {
  readonly query: string;
  readonly parameters: readonly { readonly name: string; readonly value: Json }[];
  readonly resumeFilter?: ResumeFilter;
}

/** Where a client resumes a sorted query that it merges from several ranges. */
export interface ResumeFilter {
  /** One for each sort key; `item` is absent for undefined. */
  readonly values: readonly { readonly item?: Json }[];
  /** The item to resume at, among those with these values. */
  readonly rid?: string;
  /** Whether the rows at that position are skipped too. */
  readonly exclude: boolean;
}
