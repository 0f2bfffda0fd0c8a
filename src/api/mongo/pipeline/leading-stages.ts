/** The first stages of a pipeline, which a query on the collection can run in their place. */
import { type Doc, doc, firstName, isNumeric, toNumber } from '../bson/index.ts';

/** Removes the leading `$match` stages and one `$sort` among them. The stages must be valid. */
export function takeLeading(stages: Doc[]): { filter: Doc | undefined; sort: Doc | undefined } {
  const filters: Doc[] = [];
  let sort: Doc | undefined;
  for (let stage = stages[0]; stage !== undefined; stages.shift(), stage = stages[0]) {
    if (stage.has('$match')) filters.push(stage.get('$match') as Doc);
    else if (stage.has('$sort') && sort === undefined) sort = stage.get('$sort') as Doc;
    else break;
  }
  return { filter: filters.length > 1 ? doc({ $and: filters }) : filters[0], sort };
}

/** These stages output exactly one document per input document, so a later limit also applies before them. */
const ONE_TO_ONE = ['$project', '$addFields', '$set', '$unset', '$replaceRoot', '$replaceWith', '$lookup'];

/** How many documents leading `$skip` and `$limit` stages take. */
export function limitOf(stages: Doc[]): number | undefined {
  let total = 0;
  for (const stage of stages) {
    if (ONE_TO_ONE.includes(firstName(stage) ?? '')) continue;
    const count = stage.get('$skip') ?? stage.get('$limit');
    if (!isNumeric(count)) break;
    total += toNumber(count);
    if (firstName(stage) === '$limit') return Math.min(total, Number.MAX_SAFE_INTEGER);
  }
  return undefined;
}
