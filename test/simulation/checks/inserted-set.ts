import { type Addition, checkSet } from '../../checkers/set-history.ts';
import type { ItemName } from '../environment/region-under-test.ts';
import type { OperationRecord } from './client-history.ts';
import type { Violations } from './violations.ts';

/* Some items are the elements of a set: each is created once, under an id of its own, and never touched. */

const PREFIX = 'element-';

export function elementOf(partitionKey: string, value: string): ItemName {
  return { partitionKey, id: `${PREFIX}${value}` };
}

export interface SetJudgement {
  readonly records: readonly OperationRecord[];
  /** By region: the JSON texts of all items, as a query found them when every region had everything. */
  readonly found: ReadonlyMap<string, readonly string[]>;
  /** Whether the write has to be there in the end, if it was acknowledged. */
  readonly mustLast: (record: OperationRecord) => boolean;
  readonly violations: Violations;
}

/** By what clients were told alone. Returns how many elements they added, or tried to. */
export function judgeSet({ records, found, mustLast, violations }: SetJudgement): number {
  const additions = records.flatMap((record): Addition[] => {
    const { request, outcome } = record;
    if (!request.item.id.startsWith(PREFIX)) return [];
    const isPromise = outcome?.kind === 'ok' && mustLast(record);
    const isAcknowledged = isPromise || (outcome?.kind === 'refused' ? false : undefined);
    return [{ element: request.item.id, isAcknowledged }];
  });
  if (additions.length === 0) return 0;
  for (const [region, texts] of found) {
    const ids = texts.map((text) => (JSON.parse(text) as { readonly id: string }).id);
    const elements = ids.filter((id) => id.startsWith(PREFIX));
    const { lost, unexpected, duplicated } = checkSet(additions, elements);
    if (lost.length > 0)
      violations.report('I19 acknowledged is durable', `${region} lacks ${lost.join(' ')}`);
    const strange = [...unexpected, ...duplicated];
    if (strange.length === 0) continue;
    violations.report('I4 nothing out of thin air, nothing twice', `${region} finds ${strange.join(' ')}`);
  }
  return additions.length;
}
