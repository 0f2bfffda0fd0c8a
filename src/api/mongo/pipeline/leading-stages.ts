/** The first stages of a pipeline, which a query on the collection can run in their place. */
import { type Doc, doc, firstName, isDoc, isNumeric, toNumber } from '../bson/index.ts';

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

/** How many documents the first stage drops unread. */
export function skipOf([stage]: Doc[]): number {
  const count = stage?.get('$skip');
  return isNumeric(count) ? toNumber(count) : 0;
}

/** The dotted path by which the first stage groups, if it reads only the first document of each group. */
export function firstOfEach([stage]: Doc[]): string | undefined {
  const group = stage?.get('$group');
  if (!isDoc(group)) return undefined;
  const id = group.get('_id');
  const takesFirst = [...group].every(([name, field]) => name === '_id' || (field as Doc).has('$first'));
  return takesFirst && typeof id === 'string' && /^\$[^$]/.test(id) ? id.slice(1) : undefined;
}
