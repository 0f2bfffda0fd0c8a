/** The first stages of a pipeline, which a query on the collection can run in their place. */
import { type Doc, firstName, isDoc, isNumeric, toNumber, valueAtPath } from '../bson/index.ts';
import { UnwoundLookup } from './unwinding.ts';

/** Removes the leading `$match` and `$sort` of an optimized pipeline. */
export function takeLeading(stages: Doc[]): { filter: Doc | undefined; sort: Doc | undefined } {
  const take = (name: string) => (stages[0]?.has(name) ? (stages.shift()?.get(name) as Doc) : undefined);
  return { filter: take('$match'), sort: take('$sort') };
}

const ONE_TO_ONE = [
  '$project',
  '$addFields',
  '$set',
  '$unset',
  '$replaceRoot',
  '$replaceWith',
  '$lookup',
  '$graphLookup',
];
/** These stages give results before they have read all of their input. */
const STREAMING = [...ONE_TO_ONE, '$match', '$unwind', '$redact', '$unionWith'];

/** Whether a stage makes exactly one document from each. */
export const isOneToOne = (stage: Doc): boolean =>
  ONE_TO_ONE.includes(firstName(stage)) && !(stage.get('$lookup') instanceof UnwoundLookup);

/**
 * A guess of how many documents the stages read, if their reader takes `taken` results. Undefined for all.
 */
export function expectedOf(stages: readonly Doc[], taken?: number): number | undefined {
  const others = stages.filter((stage) => !STREAMING.includes(firstName(stage)));
  return others.length === 0 ? taken : limitOf(others);
}

/**
 * For stages that can go on in the middle of their input once they have given a result: those that then still
 * have work, and the most results that they give in all. Undefined for other stages.
 */
export function streamOf(all: readonly Doc[]): { stages: Doc[]; limit: number } | undefined {
  const stages: Doc[] = [];
  let limit = Infinity;
  for (const stage of all) {
    const name = firstName(stage);
    if (name === '$limit') limit = Math.min(limit, toNumber(stage.get(name)));
    else if (name === '$skip') limit -= toNumber(stage.get(name));
    else if (name === '$unionWith' || !(limit === Infinity ? STREAMING.includes(name) : isOneToOne(stage)))
      return undefined;
    else stages.push(stage);
  }
  return { stages, limit };
}

/** How many documents leading `$skip` and `$limit` stages take. */
export function limitOf(stages: readonly Doc[]): number | undefined {
  let total = 0;
  for (const stage of stages) {
    if (isOneToOne(stage)) continue;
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

/** The dotted path by which the first stage groups, if it reads only each group's first or last document. */
export function edgeOfEach([stage]: Doc[]): { path: string; isLast: boolean } | undefined {
  const group = stage?.get('$group');
  const id = valueAtPath(group, ['_id']);
  if (!isDoc(group) || typeof id !== 'string' || !/^\$[^$]/.test(id)) return undefined;
  const edge = ['$first', '$last'].find((operator) =>
    [...group].every(([name, field]) => name === '_id' || (field as Doc).has(operator)),
  );
  return edge === undefined ? undefined : { path: id.slice(1), isLast: edge === '$last' };
}

/** How many rows after its own a window function reads. */
function lookaheadOf(field: Doc): number {
  if (/^\$(rank|denseRank|documentNumber|locf|expMovingAvg)$/.test(firstName(field))) return 0;
  const bounds = valueAtPath(field, ['window', 'documents']);
  const last = Array.isArray(bounds) ? bounds[1] : valueAtPath(field, ['$shift', 'by']);
  if (last === 'current') return 0;
  return isNumeric(last) ? toNumber(last) : Infinity;
}

/** The documents that a leading `$setWindowFields` needs, if a limit takes only its first rows. */
export function windowInputOf([stage, ...rest]: Doc[]): { sort: Doc; limit: number } | undefined {
  const spec = stage?.get('$setWindowFields');
  const sortBy = valueAtPath(spec, ['sortBy']);
  if (!isDoc(spec) || !isDoc(sortBy) || sortBy.size === 0) return undefined;
  const fields = [...(spec.get('output') as Doc).values()] as Doc[];
  const limit =
    (limitOf(rest) ?? Infinity) + fields.reduce((most, one) => Math.max(most, lookaheadOf(one)), 0);
  const key = spec.get('partitionBy') ?? null;
  if (!Number.isSafeInteger(limit)) return undefined;
  if (key === null) return { sort: sortBy, limit };
  const isField = typeof key === 'string' && /^\$[^$.]+$/.test(key) && !sortBy.has(key.slice(1));
  return isField ? { sort: new Map([[key.slice(1), 1], ...sortBy]), limit } : undefined;
}
