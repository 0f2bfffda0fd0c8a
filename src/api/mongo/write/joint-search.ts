/**
 * Lets the concurrent upserts of a batch share one search. A bulk load finds no document for any of them, and
 * a search for each would cost half as much as its insert.
 */
import { DatabaseError } from '../../../errors/index.ts';
import { type Doc, doc, keyOf, MongoError, type Value } from '../bson/index.ts';
import { Query } from '../query/query.ts';
import { isEquality } from './independence.ts';

/** Fewer statements search on their own, because a joint search that finds a document is wasted. */
const QUERIES_MIN = 8;

interface Group {
  readonly queries: Query[];
  readonly isEmpty: Promise<boolean>;
}

export class JointSearch {
  /** The queries of the current turn of the event loop, by their fields. */
  readonly #groups = new Map<string, Group>();

  /** True if no document matches the query. False if one may. */
  async findsNothing(query: Query): Promise<boolean> {
    if (!mayJoin(query)) return false;
    const fields = keyOf([...query.options.filter.keys()]);
    const group = this.#groups.get(fields) ?? this.#open(fields);
    group.queries.push(query);
    return group.isEmpty;
  }

  #open(fields: string): Group {
    const queries: Query[] = [];
    const isEmpty = Promise.resolve().then(() => {
      this.#groups.delete(fields);
      return queries.length >= QUERIES_MIN && matchNothing(queries);
    });
    const group = { queries, isEmpty };
    this.#groups.set(fields, group);
    return group;
  }
}

/** In a sharded collection, a joint search would involve shards that a statement does not need. */
function mayJoin({ collection, options: { filter, hint, context } }: Query): boolean {
  if (collection === undefined || collection.shardKey !== undefined) return false;
  return hint === undefined && context.collation === undefined && !filter.has('_id') && isEquality(filter);
}

/** Searches for every combination of the queries' values, which includes all of their matches. */
async function matchNothing(queries: readonly Query[]): Promise<boolean> {
  const { operation, collection, options } = queries[0] as Query;
  const filter: Doc = new Map();
  for (const field of options.filter.keys()) {
    const values = queries.map((query) => query.options.filter.get(field) as Value);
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
