/**
 * Lets the upserts of a transaction share one search. A bulk load finds no document for any of them, and
 * a search for each would cost half as much as its insert.
 */
import { DatabaseError } from '../../../errors/index.ts';
import { type Doc, doc, keyOf, MongoError, type Value } from '../bson/index.ts';
import { Query } from '../query/query.ts';
import { independenceOf, isEquality } from './independence.ts';

/** Fewer statements search on their own, because a joint search that finds a document is wasted. */
const QUERIES_MIN = 8;
const AHEAD_MAX = 512;

export interface JointSearch {
  /** True if no document matches the query. False if one may. */
  findsNothing(query: Query): Promise<boolean>;
}

/**
 * For the statements of a transaction, which run one by one. Nobody else changes its snapshot, so one search
 * holds for a whole run of independent upserts.
 */
export class SearchAhead {
  readonly #statements: readonly Doc[];
  /** The position after the current run. */
  #end = 0;
  #isEmpty = false;

  constructor(statements: readonly Doc[]) {
    this.#statements = statements;
  }

  at(position: number): JointSearch {
    return { findsNothing: (query) => this.#findsNothing(query, position) };
  }

  async #findsNothing(query: Query, position: number): Promise<boolean> {
    if (!mayJoin(query)) return false;
    if (position < this.#end) return this.#isEmpty;
    const kind = keyOf([...query.options.filter.keys()]);
    const filters = new Map<string, Doc>();
    for (const statement of this.#statements.slice(position, position + AHEAD_MAX)) {
      const own = independenceOf(query.operation, statement);
      if (own?.kind !== kind || own.key === undefined || filters.has(own.key)) break;
      filters.set(own.key, statement.get('q') as Doc);
    }
    this.#end = position + filters.size;
    this.#isEmpty = filters.size >= QUERIES_MIN && (await matchNothing(query, [...filters.values()]));
    return this.#isEmpty;
  }
}

/** In a sharded collection, a joint search would involve shards that a statement does not need. */
function mayJoin({ collection, options: { filter, hint, context } }: Query): boolean {
  if (collection === undefined || collection.shardKey !== undefined) return false;
  return hint === undefined && context.collation === undefined && !filter.has('_id') && isEquality(filter);
}

/** Searches for every combination of the filters' values, which includes all of their matches. */
async function matchNothing(
  { operation, collection, options }: Query,
  filters: readonly Doc[],
): Promise<boolean> {
  const filter: Doc = new Map();
  for (const field of options.filter.keys()) {
    const values = filters.map((one) => one.get(field) as Value);
    filter.set(field, doc({ $in: [...new Map(values.map((value) => [keyOf(value), value])).values()] }));
  }
  try {
    return (await new Query(operation, collection, { filter, context: options.context }).count(1)) === 0;
  } catch (error) {
    // Each statement then searches on its own, and reports its own error.
    if (error instanceof MongoError || error instanceof DatabaseError) return false;
    throw error;
  }
}
