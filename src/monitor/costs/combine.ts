/** Makes one report of the ledgers of all processes. Equal requests give an equal report, in any order. */

import { OTHER_SHAPES, type RecordedCosts, SHAPES_MAX } from './cost-ledger.ts';
import {
  COST_MODEL,
  type CostReport,
  type Finding,
  type OperationCosts,
  roundedUnits,
  type UnusedIndex,
} from './cost-report.ts';
import { ANY_NAME } from './path-tally.ts';

const HOT_KEYS_MAX = 20;
const UNUSED_INDEXES_MAX = 100;

type Located = Pick<Finding, 'api' | 'container'>;

export function costReportOf(
  parts: readonly RecordedCosts[],
  losingWrites: CostReport['losingWrites'],
  warnings: readonly string[],
): Omit<CostReport, 'conditionRaces'> {
  const operations = merged(
    parts.flatMap((part) => part.operations),
    ({ operation, shape }) => [operation, shape],
  );
  const findings = (list: 'refusals' | 'decided' | 'faults'): Finding[] =>
    merged(
      parts.flatMap((part) => part[list] ?? []),
      ({ text }) => [text],
    );
  const strictRefusals = findings('refusals');
  const total = (name: keyof OperationCosts): number => sum(operations.map((row) => Number(row[name])));
  const isCut = operations.some(({ shape }) => shape === OTHER_SHAPES);
  return {
    totals: {
      requests: total('requests'),
      requestUnits: roundedUnits(total('requestUnits')),
      scans: total('scans'),
      throttled: total('throttled'),
      conflicts: total('conflicts'),
      failed: total('failed'),
      losingWrites: sum(losingWrites.map(({ writes }) => writes)),
      strictRefusals: sum(strictRefusals.map(({ requests }) => requests)),
    },
    operations: dearestFirst(operations),
    hotKeys: hotKeysOf(parts, operations),
    losingWrites,
    strictRefusals,
    decidedWrites: findings('decided'),
    injectedFaults: findings('faults'),
    warnings: [
      ...warnings,
      ...(isCut
        ? [`A process has seen over ${SHAPES_MAX} shapes, and checked no further one for scans.`]
        : []),
    ],
    unusedIndexes: unusedIndexesOf(parts),
    costModel: COST_MODEL,
  };
}

function unusedIndexesOf(parts: readonly RecordedCosts[]): UnusedIndex[] {
  const rows = merged(
    parts.flatMap((part) => part.paths),
    ({ name }) => [name],
  );
  const unknown = new Set(rows.filter(({ name }) => name === ANY_NAME).map(({ container }) => container));
  return dearestFirst(rows.filter(({ container, searches }) => searches === 0 && !unknown.has(container)))
    .slice(0, UNUSED_INDEXES_MAX)
    .map(({ api, container, name, requestUnits }) => {
      const segment = /^[A-Za-z_]\w*$/.test(name) ? name : `"${name.replaceAll(/["\\]/g, '\\$&')}"`;
      return { api, container, path: `/${segment}/*`, requestUnits };
    });
}

/** The most expensive keys among those that several requests have named. */
function hotKeysOf(
  parts: readonly RecordedCosts[],
  operations: readonly OperationCosts[],
): CostReport['hotKeys'] {
  const keys = merged(
    parts.flatMap((part) => part.keys),
    ({ partitionKey }) => [partitionKey],
  ).filter(({ requests }) => requests > 1);
  return dearestFirst(keys)
    .slice(0, HOT_KEYS_MAX)
    .map((key) => {
      const own = operations.filter(({ api, container }) => api === key.api && container === key.container);
      const units = sum(own.map(({ requestUnits }) => requestUnits));
      return { ...key, share: units > 0 ? Math.min(1, roundedUnits(key.requestUnits / units)) : 0 };
    });
}

/** Sorts the rows by their names. Of rows with equal names, it adds the numbers and unites the lists. */
function merged<T extends Located>(rows: readonly T[], namesOf: (row: T) => string[]): T[] {
  const byName = new Map<string, T>();
  for (const row of rows) {
    const name = JSON.stringify([row.api, row.container, ...namesOf(row)]);
    const earlier = byName.get(name);
    const fields = Object.entries(row).map(([field, value]: [string, unknown]) => {
      const other: unknown = earlier?.[field as keyof T];
      if (typeof value === 'number' && typeof other === 'number') return [field, value + other];
      return [
        field,
        Array.isArray(value) && Array.isArray(other) ? [...new Set([...other, ...value])] : value,
      ];
    });
    byName.set(name, Object.fromEntries(fields) as T);
  }
  return [...byName].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, row]) => row);
}

function dearestFirst<T extends { readonly requestUnits: number }>(rows: readonly T[]): T[] {
  return rows
    .map((row) => ({ ...row, requestUnits: roundedUnits(row.requestUnits) }))
    .sort((a, b) => b.requestUnits - a.requestUnits);
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, number) => total + number, 0);
}
