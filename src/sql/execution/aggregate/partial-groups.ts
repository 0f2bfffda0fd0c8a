/** Two-phase aggregation: partitions compute partial groups, and one execution merges them. */
import type { Groups } from '../../eval/grouping.ts';
import type { Execution } from '../execution.ts';

/**
 * Fills `groups` from the partitions' partial groups. Returns false if the execution must read the items
 * itself: a list aggregate depends on the order of all rows, and user-defined functions share the request's
 * sandbox time.
 */
export async function mergePartialGroups(execution: Execution, groups: Groups | undefined): Promise<boolean> {
  const { compiled, meter, options } = execution;
  if (options.groupPartitions === undefined || compiled.callsFunctions || !groups?.isMergeable) return false;
  const spec = { query: compiled.text, parameters: options.parameters };
  const parts = await options.groupPartitions(spec, options.environment);
  if (parts === undefined) return false;
  for (const part of parts) {
    execution.pacing.noteRetrieved(part.retrievedCount, part.retrievedBytes);
    execution.pacing.noteComputed(part.computed);
    execution.rows.noteHits(part.indexHits);
    meter.postings += part.postings;
  }
  const all = parts.flatMap(({ groups: own, firstNumber }) =>
    own.map((group, place) => ({ ...group, place, origin: firstNumber + group.origin })),
  );
  for (const group of await meter.sort(all, (a, b) => a.origin - b.origin || a.place - b.place)) {
    groups.merge(group);
    execution.pacing.noteRows();
    if (execution.pacing.isPauseDue) await execution.pause();
  }
  return true;
}
