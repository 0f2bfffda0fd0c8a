/**
 * Computes an aggregate without loading items. A property's index lists *postings* (value, item number) by
 * value, so COUNT is the size of a range, and MIN and MAX are its ends. This works only if the query's filter
 * (`access`) is absent, or is a range of that same property.
 */
import {
  allRange,
  decodeIndexValue,
  definedRange,
  entriesOfBlock,
  type IndexRange,
  intersectRanges,
  isEmptyRange,
  isExact,
  TEXT_LENGTH,
  typeRange,
} from '../../../index/index.ts';
import {
  type Access,
  type IndexedPath,
  type IndexScope,
  type ItemNumber,
  indexedPath,
  type PostingMeter,
  type QuerySource,
  type Value,
  valueBlocks,
} from '../../../scan/index.ts';
import type { AggregateCall } from '../../binder/binder.ts';
import type { DocumentPath } from '../../binder/document-path.ts';
import type { Accumulator } from '../../eval/aggregates.ts';
import type { Expression } from '../../syntax/syntax.ts';

/** Brings an accumulator to the state that adding all rows would have produced. */
export type Reply = (accumulator: Accumulator) => void;

export interface AggregateScope {
  readonly source: QuerySource;
  /** Must be exact, and the only restriction on the items. */
  readonly access: Access;
  readonly meter: PostingMeter;
  /** Reads a property from the items with these numbers. */
  readonly readValues: (numbers: readonly ItemNumber[], path: DocumentPath) => Promise<Value[]>;
}

/** What opening the blocks at the edges of a range is charged as, in postings. */
const EDGE_COST = 200;
/** The limit on items loaded to find the extreme among those that share a lossy index value. */
const TIED_MAX = 64;

/**
 * Computes an aggregate from an index alone: COUNT, MIN or MAX of a property, or the SUM of word counts.
 * Undefined if the items must be read.
 */
export async function aggregateFromIndex(
  { source, access, meter, readValues }: AggregateScope,
  call: AggregateCall,
): Promise<Reply | undefined> {
  const { name } = call.aggregate;
  if (name === 'SUM' && access.kind === 'everything') {
    const lengths = textLengths(call.expression);
    if (lengths !== undefined) return sumOf(source, lengths, meter);
  }
  if (call.path === undefined || call.path.length === 0) return undefined;
  const { id, segments } = indexedPath(call.path);
  if (!source.indexer.coverage(segments).indexed) return undefined;
  const range = rangeOf(access, id);
  if (range === undefined) return undefined;
  if (isEmptyRange(range)) return () => undefined;
  const scope = { pathId: id, range };
  meter.postings += EDGE_COST;
  if (name === 'COUNT') {
    const count = await source.count(scope);
    return (accumulator) => accumulator.addRows?.(count);
  }
  if (name !== 'MIN' && name !== 'MAX') return undefined;
  const { path } = call;
  return findExtreme(source, { pathId: id, range }, name === 'MAX', (numbers) => readValues(numbers, path));
}

/**
 * The range of the path's values in the items that the access finds; undefined if another path is involved.
 */
function rangeOf(access: Access, id: Buffer): IndexRange | undefined {
  if (access.kind === 'everything') return definedRange();
  if (access.kind !== 'scan' || access.isBelowArray || !access.pathId.equals(id)) return undefined;
  return intersectRanges({ ...access.range, exact: true }, definedRange());
}

/** The range of arrays and objects. Any one of them makes MIN and MAX undefined. */
const UNORDERED: IndexRange = { ...allRange(), from: typeRange('array').from };

async function findExtreme(
  source: QuerySource,
  scope: IndexScope & { readonly range: IndexRange },
  isMaximum: boolean,
  readValues: (numbers: readonly ItemNumber[]) => Promise<Value[]>,
): Promise<Reply | undefined> {
  const unordered = intersectRanges(scope.range, UNORDERED);
  if (!isEmptyRange(unordered) && (await source.count({ ...scope, range: unordered })) > 0) {
    return (accumulator) => accumulator.add([]);
  }
  const cursor = source.scanIndex({ ...scope, reverse: isMaximum });
  try {
    const [first] = await cursor.next(1);
    if (first === undefined) return () => undefined;
    if (isExact(first.value)) return (accumulator) => accumulator.add(decodeIndexValue(first.value));
    // The extreme entry is a truncated string or rounded integer, so load the items that share it.
    const tied = [first, ...(await cursor.next(TIED_MAX))].filter(({ value }) => value.equals(first.value));
    if (tied.length > TIED_MAX) return undefined;
    const values = await readValues(tied.map(({ number }) => number));
    return (accumulator) => {
      for (const value of values) accumulator.add(value);
    };
  } finally {
    await cursor.close();
  }
}

/** The index path of the text lengths, if the expression is `_FullTextWordCount(path)`. */
function textLengths(expression: Expression): IndexedPath | undefined {
  if (expression.kind !== 'call' || expression.name.toUpperCase() !== '_FULLTEXTWORDCOUNT') return undefined;
  const [text] = expression.operands;
  const members: string[] = [];
  let node = text;
  for (; node?.kind === 'member'; node = node.object) members.push(node.name);
  return node?.kind === 'name' ? indexedPath([...members.reverse(), TEXT_LENGTH]) : undefined;
}

/** Sums the values of an index. They are integers, so the order of addition does not matter. */
async function sumOf(
  source: QuerySource,
  { id, segments }: IndexedPath,
  meter: PostingMeter,
): Promise<Reply | undefined> {
  if (!source.indexer.coverage(segments).indexed) return undefined;
  let sum = 0;
  for await (const block of valueBlocks({ source, meter }, { pathId: id, range: definedRange() })) {
    for (const { value, numbers } of entriesOfBlock(block))
      sum += Number(decodeIndexValue(value)) * numbers.length;
  }
  return (accumulator) => accumulator.add(sum);
}
