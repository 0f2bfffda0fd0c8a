/** Compares a report with a budget or with an earlier report. */
import { isJsonObject, type Json, type JsonObject } from '../../base/index.ts';
import {
  COST_MODEL,
  type CostReport,
  type OperationCosts,
  roundedUnits,
  unitsPerRequest,
} from '../../monitor/index.ts';
import { CommandError } from '../terminal.ts';

export interface Regression {
  /** The name of a figure of the report. */
  readonly figure: string;
  /** What the figure is about; empty for the whole run. */
  readonly subject: string;
  readonly actual: number;
  readonly limit: number;
  readonly source: 'budget' | 'baseline';
}

/** Gives the regressions of a report. */
export type Gate = (report: CostReport) => Regression[];

const SUMS = ['requests', 'requestUnits', 'scans', 'throttled', 'conflicts', 'failed'] as const;
const TOTALS = [...SUMS, 'losingWrites', 'strictRefusals'] as const;
const SELECTORS = ['api', 'container', 'operation', 'shape'] as const;
/** Counts that depend on timing. Against a baseline, only their first appearance is a regression. */
const INCIDENTS = ['throttled', 'conflicts', 'losingWrites'] as const;

type Selection = Partial<Record<(typeof SELECTORS)[number], Json>>;

/** @throws CommandError naming the first field that is wrong. */
export function budgetGate(file: Json): Gate {
  const budget = checked(file, 'the budget', [...TOTALS, 'hotKeyShare'], ['operations']);
  const { operations = [] } = budget;
  if (!Array.isArray(operations)) throw new CommandError("the budget's operations must be an array");
  const entries = operations.map((entry) => {
    const limits = checked(entry, 'an operation of the budget', [...SUMS, 'requestUnitsEach'], SELECTORS);
    for (const name of SELECTORS)
      if (typeof (limits[name] ?? '') !== 'string') throw new CommandError(`${name} must be a string`);
    return limits;
  });
  return ({ totals, hotKeys, operations: rows }) => [
    ...TOTALS.flatMap((name) => overBudget(budget, name, '', totals[name])),
    ...hotKeys.flatMap(({ api, container, partitionKey, share }) =>
      overBudget(budget, 'hotKeyShare', `${api} ${container} ${partitionKey}`, share),
    ),
    ...entries.flatMap((entry) => overOperationBudget(entry, rows)),
  ];
}

function overOperationBudget(entry: JsonObject, rows: readonly OperationCosts[]): Regression[] {
  const chosen = rows.filter((row) => SELECTORS.every((name) => (entry[name] ?? row[name]) === row[name]));
  const subject = subjectOf(entry);
  // A misspelt name would otherwise switch its limits off unnoticed.
  if (chosen.length === 0)
    return [{ figure: 'unmatchedEntries', subject, actual: 1, limit: 0, source: 'budget' }];
  const sumOf = (name: (typeof SUMS)[number]) =>
    roundedUnits(chosen.reduce((sum, row) => sum + row[name], 0));
  return [
    ...SUMS.flatMap((name) => overBudget(entry, name, subject, sumOf(name))),
    ...chosen.flatMap((row) => overBudget(entry, 'requestUnitsEach', subjectOf(row), unitsPerRequest(row))),
  ];
}

function overBudget(limits: JsonObject, figure: string, subject: string, actual: number): Regression[] {
  const limit = limits[figure];
  return typeof limit === 'number' && actual > limit
    ? [{ figure, subject, actual, limit, source: 'budget' }]
    : [];
}

function checked(
  value: Json,
  subject: string,
  limits: readonly string[],
  others: readonly string[],
): JsonObject {
  if (!isJsonObject(value)) throw new CommandError(`${subject} must be a JSON object`);
  for (const [name, limit] of Object.entries(value)) {
    if (others.includes(name)) continue;
    if (!limits.includes(name))
      throw new CommandError(
        `${subject} has no field '${name}'; its fields are ${[...limits, ...others].join(', ')}`,
      );
    if (typeof limit !== 'number' || limit < 0)
      throw new CommandError(`${name} must be a number of 0 or more`);
  }
  return value;
}

/**
 * `tolerance` is the share by which request units may grow.
 * @throws CommandError if the file is no report, or one of another cost model.
 */
export function baselineGate(file: Json, tolerance: number): Gate {
  if (!isReport(file)) throw new CommandError('a baseline must be the output of orrery report --format json');
  const baseline = file as unknown as CostReport;
  if (baseline.costModel !== COST_MODEL)
    throw new CommandError('the baseline counts costs in another way than this release; record a new one');
  const earlier = new Map(baseline.operations.map((row) => [subjectOf(row), row]));
  const refusalOf = ({ api, container, text }: CostReport['strictRefusals'][number]) =>
    [api, container, text].filter(Boolean).join(' ');
  const known = new Set(baseline.strictRefusals.map(refusalOf));
  const over = (figure: string, subject: string, actual: number, limit: number): Regression[] =>
    actual > limit ? [{ figure, subject, actual, limit, source: 'baseline' }] : [];
  const allowing = (units: number) => roundedUnits(units * (1 + tolerance));
  return ({ totals, operations, strictRefusals }) => [
    ...over('requestUnits', '', totals.requestUnits, allowing(baseline.totals.requestUnits)),
    ...INCIDENTS.flatMap((name) => (baseline.totals[name] > 0 ? [] : over(name, '', totals[name], 0))),
    ...operations.flatMap((row) => {
      const subject = subjectOf(row);
      const before = earlier.get(subject);
      return [
        ...(before
          ? over('requestUnitsEach', subject, unitsPerRequest(row), allowing(unitsPerRequest(before)))
          : []),
        ...(before?.scans ? [] : over('scans', subject, row.scans, 0)),
      ];
    }),
    ...strictRefusals
      .filter((refusal) => !known.has(refusalOf(refusal)))
      .flatMap((refusal) => over('strictRefusals', refusalOf(refusal), refusal.requests, 0)),
  ];
}

function isReport(file: Json): boolean {
  const hasNumbers = (value: Json | undefined, names: readonly string[]): boolean =>
    isJsonObject(value) && names.every((name) => typeof value[name] === 'number');
  const isList = (value: Json | undefined, names: readonly string[]): boolean =>
    Array.isArray(value) && value.every((row) => hasNumbers(row, names));
  return (
    isJsonObject(file) &&
    hasNumbers(file.totals, TOTALS) &&
    isList(file.operations, SUMS) &&
    isList(file.strictRefusals, ['requests'])
  );
}

function subjectOf(row: Selection): string {
  return SELECTORS.flatMap((name) => row[name] || []).join(' ');
}
