import { visiblePut } from '../../../src/merge/index.ts';
import { checkCounter, type Increment } from '../../checkers/counter-history.ts';
import type { OperationRecord } from '../checks/client-history.ts';
import type { Ledger } from '../checks/ledger.ts';
import type { Violations } from '../checks/violations.ts';
import type { DeploymentDriver } from '../environment/deployment-driver.ts';
import type { ItemName } from '../environment/region-under-test.ts';

/** The item of each logical partition that is made before the faults, and then only counted up. */
export const COUNTER_ID = 'counter';

export function counterOf(partitionKey: string): ItemName {
  return { partitionKey, id: COUNTER_ID };
}

export interface CounterJudgement {
  readonly records: readonly OperationRecord[];
  readonly driver: DeploymentDriver;
  /** Whether the write has to be there in the end, if it was acknowledged. */
  readonly mustLast: (record: OperationRecord) => boolean;
  readonly ledger: Ledger;
  readonly violations: Violations;
}

/**
 * At the end, when every region has everything: each counter says how many increments were acknowledged, and
 * perhaps some of those that nobody knows of. How many counters there were.
 */
export function judgeCounters({ records, driver, mustLast, ledger, violations }: CounterJudgement): number {
  const decided = new Set<string>();
  for (const partition of ledger.partitions()) {
    for (const { key, operation } of ledger.changes(partition)) {
      // Where failovers fence, no acknowledged increment is ever a conflict.
      if (operation.kind === 'settle' && operation.conflicts.length > 0 && ledger.earlierFences.length === 0)
        decided.add(key);
    }
  }
  const ofCounter = new Map<string, OperationRecord[]>();
  for (const record of records) {
    const { item } = record.request;
    if (item.id !== COUNTER_ID) continue;
    ofCounter.set(item.partitionKey, [...(ofCounter.get(item.partitionKey) ?? []), record]);
  }
  for (const [partitionKey, all] of ofCounter) {
    const increments = all.flatMap((record): Increment[] => {
      if (record.request.kind !== 'patch') return [];
      if (record.outcome?.kind === 'refused') return [{ by: 1, isAcknowledged: false }];
      // What a region promised it may have taken with its disk. Patches that were made while another region
      // took over may be conflicts, and people chose among them.
      const isKept = mustLast(record) && !decided.has(record.key);
      const isPromise = record.outcome?.kind === 'ok' && isKept;
      return [{ by: 1, isAcknowledged: isPromise ? true : undefined }];
    });
    const finals = new Map<string, number>();
    for (const { name, region } of driver.open()) {
      const { partition, key } = region.locate(counterOf(partitionKey));
      const state = region.partition(partition)?.lookup(key)?.state;
      const body = state && visiblePut(state)?.body;
      const { count = 0 } = JSON.parse(String(body && Buffer.from(body))) as { readonly count?: number };
      finals.set(name, count);
    }
    for (const problem of checkCounter(increments, finals)) {
      violations.report(
        'I3 acknowledged writes are visible, covered or beaten',
        `${partitionKey}: ${problem}`,
      );
    }
  }
  return ofCounter.size;
}
