import type { Json } from '../base/index.ts';

/** A SQL query as a client sends it. */
export interface QuerySpec {
  readonly query: string;
  readonly parameters: readonly { readonly name: string; readonly value: Json }[];
}
