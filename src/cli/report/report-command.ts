import { readFile } from 'node:fs/promises';
import type { Json } from '../../base/index.ts';
import { environment, REPORT_OPTIONS, readFlags, type Values } from '../../config/index.ts';
import { type CostReport, type ReportTable, reportTables } from '../../monitor/index.ts';
import { EncodingError, textOf } from '../files/text-file.ts';
import { demandManagement, ManagementError, targetOf } from '../management-client.ts';
import { CommandError, messageOf, printable, refuse, type Terminal } from '../terminal.ts';
import { htmlOf, markdownOf } from './documents.ts';
import { baselineGate, budgetGate, type Gate, type Regression } from './regressions.ts';

type Flags = Values<typeof REPORT_OPTIONS>;

const TOLERANCE_PERCENT_DEFAULT = 10;
const NO_REQUESTS =
  'the report has no requests: the tests used another server, or this one was restarted or reset';

/** Runs `orrery report`. The exit code is 1 after a regression or without a report, and 2 for bad flags. */
export async function report(argv: readonly string[], terminal: Terminal): Promise<number> {
  const { values, positionals, problems } = readFlags(REPORT_OPTIONS, argv, environment());
  const found = [...problems, ...positionals.map((word) => `unexpected argument '${word}'`)];
  if (values.json && (values.format ?? 'json') !== 'json') found.push('--json means --format json');
  if (values.tolerance !== undefined && values.baseline === undefined)
    found.push('--tolerance needs --baseline');
  const gates = await readGates(values, found);
  if (found.length > 0) {
    refuse(terminal, values.json, found);
    return 2;
  }
  try {
    const costs = (await demandManagement(targetOf(values), 'GET', '/report')) as CostReport;
    const regressions = gates.flatMap((gate) => gate(costs));
    await writeOut(`${documentOf(costs, regressions, values)}\n`);
    if (values.reset) await demandManagement(targetOf(values), 'DELETE', '/report');
    // A report that lacks requests must not pass a gate.
    const gaps = costs.totals.requests === 0 ? [...costs.warnings, NO_REQUESTS] : costs.warnings;
    const failures = gates.length === 0 ? [] : [...regressions.map(describe), ...gaps];
    if (failures.length === 0) return 0;
    refuse(
      terminal,
      values.json,
      failures.map((failure) => printable(failure)),
    );
    return 1;
  } catch (error) {
    if (!(error instanceof ManagementError)) throw error;
    refuse(terminal, values.json, [error.message]);
    return 1;
  }
}

async function readGates({ budget, baseline, tolerance }: Flags, problems: string[]): Promise<Gate[]> {
  const read = async (path: string | undefined, gateOf: (file: Json) => Gate): Promise<Gate[]> => {
    if (path === undefined) return [];
    try {
      // Windows PowerShell redirects output to UTF-16.
      return [gateOf(JSON.parse(textOf(path, await readFile(path))) as Json)];
    } catch (error) {
      const isExpected =
        error instanceof CommandError || error instanceof SyntaxError || 'code' in Object(error);
      if (!isExpected) throw error;
      problems.push(
        printable(error instanceof EncodingError ? error.message : `${path}: ${messageOf(error)}`),
      );
      return [];
    }
  };
  return [
    ...(await read(budget, budgetGate)),
    ...(await read(baseline, (file) => baselineGate(file, (tolerance ?? TOLERANCE_PERCENT_DEFAULT) / 100))),
  ];
}

function documentOf(costs: CostReport, regressions: readonly Regression[], { json, format }: Flags): string {
  if (json) return JSON.stringify({ ...costs, regressions });
  if (format === 'json') return JSON.stringify({ ...costs, regressions }, undefined, 2);
  const tables = [...(regressions.length > 0 ? [tableOf(regressions)] : []), ...reportTables(costs)];
  return (format === 'html' ? htmlOf : markdownOf)(tables, costs.warnings);
}

function tableOf(regressions: readonly Regression[]): ReportTable {
  return {
    title: 'Regressions',
    head: ['Figure', 'Of', 'Actual', 'Limit', 'From'],
    rows: regressions.map(({ figure, subject, actual, limit, source }) => [
      figure,
      subject === '' ? 'the whole run' : { code: subject },
      ...[actual, limit, source],
    ]),
  };
}

function describe({ figure, subject, actual, limit, source }: Regression): string {
  return `${figure} is ${actual}, and the ${source} allows ${limit}${subject === '' ? '' : `: ${subject}`}`;
}

/** Resolves once a pipe has taken the text, so that the exit does not cut a long report short. */
function writeOut(text: string): Promise<void> {
  return new Promise((resolve) => process.stdout.write(text, () => resolve()));
}
