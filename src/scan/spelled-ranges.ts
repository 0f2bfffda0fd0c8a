/**
 * A skip scan for a case-insensitive match in a case-sensitive index. The *spellings* of `ab` are `AB`, `Ab`,
 * `aB` and `ab`. A long text has too many to look each up. So the scan seeks to the first spelling, sees
 * which value is really there, and continues at the first spelling that is not below that value.
 */
import { latin1Bytes } from '../base/index.ts';
import { textAfter, type ValueBlock } from '../index/index.ts';
import type { FilterAccess } from './access.ts';
import type { PostingMeter } from './posting-meter.ts';
import type { IndexScope, Posting, QuerySource } from './source.ts';

/** A seek also reads the posting after the first, to learn whether a spelling has more than one. */
const POSTINGS_PER_SEEK = 2;

/**
 * The ranges whose values a filter has to test, ascending: one for each spelling that the index has, or the
 * filter's whole range. A spelling with a single posting comes as a block, and needs no scan of its own.
 * Yields undefined after a seek that found no spelling, so that the caller can give up.
 */
export async function* filteredRanges(
  { source, meter }: { readonly source: QuerySource; readonly meter: PostingMeter },
  { pathId, range, spellings }: FilterAccess,
): AsyncGenerator<IndexScope | ValueBlock | undefined> {
  if (spellings === undefined) return yield { pathId, range };
  const end = range.to.toString('latin1');
  for (let edge = spellings.from(''); edge !== undefined && edge < end;) {
    await meter.began();
    const postings = await seek(source, { pathId, range: { from: latin1Bytes(edge), to: range.to } });
    const [first, second] = postings;
    if (first === undefined) return;
    await meter.read(postings.length);
    const key = first.value.toString('latin1');
    const spelling = spellings.from(key);
    let next = second?.value.toString('latin1');
    if (spelling === undefined || !key.startsWith(spelling)) yield undefined;
    else if (next?.startsWith(spelling) !== true) yield blockOf(first);
    else {
      next = textAfter(spelling);
      yield { pathId, range: { from: latin1Bytes(spelling), to: latin1Bytes(next) } };
    }
    edge = next === undefined ? undefined : spellings.from(next);
  }
}

async function seek(source: QuerySource, scope: IndexScope): Promise<Posting[]> {
  const cursor = source.scanIndex(scope);
  try {
    return await cursor.next(POSTINGS_PER_SEEK);
  } finally {
    await cursor.close();
  }
}

function blockOf({ value, number }: Posting): ValueBlock {
  return {
    bytes: value,
    valueOffsets: [0, value.length],
    numbers: Float64Array.of(number),
    numberOffsets: [0, 1],
  };
}
