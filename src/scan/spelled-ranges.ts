/**
 * A skip scan for a case-insensitive match in a case-sensitive index. The *spellings* of `ab` are `AB`, `Ab`,
 * `aB` and `ab`. A long text has too many to look each up. So the scan seeks to the first spelling, sees
 * which value is really there, and continues at the first spelling that is not below that value.
 */
import { textAfter } from '../index/index.ts';
import type { FilterAccess } from './access.ts';
import type { PostingMeter } from './posting-meter.ts';
import type { IndexScope, Posting, QuerySource } from './source.ts';

const bytesOf = (key: string): Buffer => Buffer.from(key, 'latin1');

/**
 * The ranges whose values a filter has to test, ascending: one for each spelling that the index has, or the
 * filter's whole range. Yields undefined after a seek that found no spelling, so that the caller can give up.
 */
export async function* filteredRanges(
  { source, meter }: { readonly source: QuerySource; readonly meter: PostingMeter },
  { pathId, range, spellings }: FilterAccess,
): AsyncGenerator<IndexScope | undefined> {
  if (spellings === undefined) return yield { pathId, range };
  const end = range.to.toString('latin1');
  for (let edge = spellings.from(''); edge !== undefined && edge < end; ) {
    await meter.began();
    const first = await firstPosting(source, { pathId, range: { from: bytesOf(edge), to: range.to } });
    if (first === undefined) return;
    await meter.read(1);
    const key = first.value.toString('latin1');
    edge = spellings.from(key);
    if (edge === undefined || !key.startsWith(edge)) yield undefined;
    else {
      const after = textAfter(edge);
      yield { pathId, range: { from: bytesOf(edge), to: bytesOf(after) } };
      edge = spellings.from(after);
    }
  }
}

async function firstPosting(source: QuerySource, scope: IndexScope): Promise<Posting | undefined> {
  const cursor = source.scanIndex(scope);
  try {
    return (await cursor.next(1))[0];
  } finally {
    await cursor.close();
  }
}
