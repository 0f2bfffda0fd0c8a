/** Reads the stages `$vectorSearch` and `$search` with `cosmosSearch`. */
import { Binary, type Doc, doc, isDoc, isNumeric, MongoError, toNumber, unsupported } from '../bson/index.ts';
import { Fields } from '../fields.ts';

/** Atlas's limit for `numCandidates`, and so for the results. */
const COUNT_MAX = 10_000;
/** The least beam for each result, as in the NoSQL API. */
const BEAM_PER_RESULT = 10;
const BRANCHES = ['$and', '$or', '$nor'];
/** The type bytes of BSON's vectors, and how each reads the elements. */
const BINARY_ELEMENTS: Readonly<Record<number, (bytes: Buffer) => number[]>> = {
  3: (bytes) => Array.from(bytes, (_, at) => bytes.readInt8(at)),
  39: (bytes) => Array.from({ length: bytes.length >> 2 }, (_, at) => bytes.readFloatLE(4 * at)),
};
export const VECTOR_SUBTYPE = 9;

export interface SearchStage {
  /** The name of an index of Atlas's form; undefined for `cosmosSearch`. */
  readonly indexName: string | undefined;
  readonly field: string;
  readonly vector: readonly number[];
  readonly count: number;
  readonly beam: number;
  readonly isExact: boolean;
  readonly filter: Doc;
}

export function searchStageOf(stage: Doc): SearchStage {
  const stages = new Fields('aggregate', stage);
  const atlas = stages.document('$vectorSearch');
  if (atlas !== undefined) return atlasStageOf(new Fields('$vectorSearch', atlas));
  const search = new Fields('$search', stages.document('$search') ?? stages.missing('$search'));
  const options = search.nested('cosmosSearch');
  if (options === undefined) throw unsupported('A $search without cosmosSearch');
  // Every result is the stored document.
  search.allow(['cosmosSearch', 'returnStoredSource']).flag('returnStoredSource');
  return cosmosStageOf(options);
}

function atlasStageOf(options: Fields): SearchStage {
  options.allow(['index', 'path', 'queryVector', 'limit', 'numCandidates', 'exact', 'filter']);
  const count = countOf(options, 'limit') ?? options.missing('limit');
  const candidates = countOf(options, 'numCandidates');
  const isExact = options.flag('exact');
  if (isExact === (candidates !== undefined))
    throw new MongoError('BadValue', '$vectorSearch needs either numCandidates or exact: true');
  if (count > (candidates ?? count))
    throw new MongoError('BadValue', 'limit should be less than or equal to numCandidates');
  return {
    indexName: options.string('index') ?? options.missing('index'),
    ...commonOf(options, 'queryVector'),
    count,
    beam: candidates ?? count,
    isExact,
  };
}

function cosmosStageOf(options: Fields): SearchStage {
  options.allow(['vector', 'path', 'k', 'filter', 'exact', 'efSearch', 'lSearch', 'nProbes', 'oversampling']);
  const count = countOf(options, 'k') ?? options.missing('k');
  countOf(options, 'nProbes');
  const oversampling = options.value('oversampling') ?? 1;
  if (!isNumeric(oversampling) || !(toNumber(oversampling) >= 1))
    throw new MongoError('BadValue', 'oversampling must be a number of 1 or more');
  const beam = countOf(options, 'efSearch') ?? countOf(options, 'lSearch') ?? BEAM_PER_RESULT * count;
  return {
    indexName: undefined,
    ...commonOf(options, 'vector'),
    count,
    beam,
    isExact: options.flag('exact'),
  };
}

function commonOf(options: Fields, vectorName: string): Pick<SearchStage, 'field' | 'vector' | 'filter'> {
  const filter = options.document('filter') ?? doc();
  checkFilter(filter);
  const field = options.string('path') ?? options.missing('path');
  return { field, vector: vectorOf(options, vectorName), filter };
}

function countOf(options: Fields, name: string): number | undefined {
  const count = options.count(name);
  if (count === undefined || (count >= 1 && count <= COUNT_MAX)) return count;
  throw new MongoError('BadValue', `${name} must be from 1 to ${COUNT_MAX}`);
}

function vectorOf(options: Fields, name: string): number[] {
  const given = options.value(name) ?? options.missing(name);
  let numbers = Array.isArray(given) && given.every(isNumeric) ? given.map(toNumber) : undefined;
  if (given instanceof Binary && given.subtype === VECTOR_SUBTYPE)
    numbers = BINARY_ELEMENTS[given.bytes[0] ?? 0]?.(given.bytes.subarray(2));
  if (numbers?.every(Number.isFinite)) return numbers;
  throw new MongoError(
    'BadValue',
    `${name} must be an array of finite numbers, or a binary vector of float32 or int8`,
  );
}

/** Each shard tests the filter by itself, without the command's variables and clock. */
function checkFilter(filter: Doc): void {
  for (const [name, operand] of filter) {
    if (BRANCHES.includes(name)) for (const branch of [operand].flat().filter(isDoc)) checkFilter(branch);
    else if (name.startsWith('$')) throw unsupported(`${name} in the filter of a vector search`);
  }
}
