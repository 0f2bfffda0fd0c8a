import type { PartitionRecord } from '../../account/index.ts';
import type { Partition } from '../../partition/index.ts';
import { JoinedSource, type QuerySource, SourcesApart } from '../../scan/index.ts';

/** A partition that a step reads from. */
export interface Part {
  readonly record: PartitionRecord;
  readonly partition: Partition;
}

/**
 * One source over all parts, which come by rising range. Those that came of one by splits are read as that
 * one: their items have different numbers, and pages from before go on in them.
 */
export async function openParts(
  parts: readonly Part[],
  open: (partition: Partition) => Promise<QuerySource>,
): Promise<QuerySource> {
  const sources = await allOrNone(parts.map(({ partition }) => open(partition)));
  const families = new Map<string, QuerySource[]>();
  parts.forEach(({ record }, place) => {
    const root = record.parents[0] ?? record.id;
    const family = families.get(root) ?? [];
    families.set(root, family);
    family.push(sources[place] as QuerySource);
  });
  const joined = [...families.values()].map(joinedSource);
  const [first] = joined;
  return first !== undefined && joined.length === 1 ? first : new SourcesApart(joined);
}

function joinedSource(sources: readonly QuerySource[]): QuerySource {
  const [only] = sources;
  return only !== undefined && sources.length === 1 ? only : new JoinedSource(sources);
}

/** All sources; when one cannot be opened, the others are closed. Rejects as the first that failed. */
async function allOrNone(opening: readonly Promise<QuerySource>[]): Promise<QuerySource[]> {
  try {
    return await Promise.all(opening);
  } catch (error) {
    for (const outcome of await Promise.allSettled(opening))
      if (outcome.status === 'fulfilled') await outcome.value.close();
    throw error;
  }
}
