/** A report as tables. Markdown, HTML and the console all show these, so this file needs no Node.js. */
import { type CostReport, type Finding, type OperationCosts, unitsPerRequest } from './cost-report.ts';

/** A string is Orrery's own text. Whatever a user may have written is `code`, and must stay text. */
export type ReportCell = string | number | { readonly code: string };

export interface ReportTable {
  readonly title: string;
  readonly head: readonly string[];
  readonly rows: readonly (readonly ReportCell[])[];
}

const code = (text: string): ReportCell => (text === '' ? '' : { code: text });

/** The command that gives `DATABASE/CONTAINER` a home, quoted for a shell. */
export function homeCommand(container: string, region: string): string {
  const quoted = (word: string) => {
    if (/^[\w./-]+$/.test(word)) return word;
    return /["$`\\!]/.test(word) ? `'${word.replaceAll("'", "'\\''")}'` : `"${word}"`;
  };
  return `orrery home ${quoted(container)} ${quoted(region)}`;
}

/** The totals, and each further table that has a row. */
export function reportTables(report: CostReport): ReportTable[] {
  const { totals, operations, hotKeys, losingWrites, conditionRaces } = report;
  const tables: ReportTable[] = [
    {
      title: 'Totals',
      head: [
        'Requests',
        'RU',
        'Scans',
        'Throttled',
        'Conflicts',
        'Failed',
        'Losing writes',
        'Strict refusals',
      ],
      rows: [
        [
          ...[totals.requests, totals.requestUnits, totals.scans, totals.throttled, totals.conflicts],
          ...[totals.failed, totals.losingWrites, totals.strictRefusals],
        ],
      ],
    },
    ...operationTables(operations),
    {
      title: 'Hot partition keys',
      head: ['API', 'Container', 'Partition key', 'Requests', 'RU', '% of container'],
      rows: hotKeys.map((key) => [
        ...[key.api, code(key.container), code(key.partitionKey)],
        ...[key.requests, key.requestUnits, Math.round(100 * key.share)],
      ]),
    },
    {
      title: 'Conflicts between regions',
      head: ['Container', 'Losing writes'],
      rows: losingWrites.map(({ container, writes }) => [code(container), writes]),
    },
    findingTable('What --strict would refuse', 'Reason', report.strictRefusals),
    findingTable('Decided writes, which would race in Azure', 'Reason', report.decidedWrites),
    findingTable('Injected faults', 'Fault', report.injectedFaults),
    {
      title: 'Conditions that held in one region only',
      head: ['Container', 'Races', 'Cure'],
      rows: conditionRaces.map(({ container, writes, command }) => [
        code(container),
        writes,
        command === undefined ? 'It has a home now' : code(command),
      ]),
    },
    {
      title: 'Scans in Azure that an index serves here',
      head: ['Container', 'Shape', 'Scans', 'Cure'],
      rows: operations
        .filter(({ azureScans }) => azureScans > 0)
        .map((row) => [
          code(row.container),
          code(row.shape),
          row.azureScans,
          'Filter by an indexed computed property',
        ]),
    },
    {
      title: 'Indexed paths that no query used',
      head: ['Container', 'Exclude', 'RU saved'],
      rows: report.unusedIndexes.map((row) => [code(row.container), code(row.path), row.requestUnits]),
    },
  ];
  return tables.filter(({ rows }) => rows.length > 0);
}

function operationTables(operations: readonly OperationCosts[]): ReportTable[] {
  const place = ({ api, container }: OperationCosts): ReportCell[] => [api, code(container)];
  return [
    {
      title: 'Request units',
      head: ['API', 'Container', 'Operation', 'Shape', 'Requests', 'RU', 'RU each'],
      rows: operations.map((row) => [
        ...[...place(row), code(row.operation), code(row.shape)],
        ...[row.requests, row.requestUnits, unitsPerRequest(row)],
      ]),
    },
    {
      title: 'Scans',
      head: ['API', 'Container', 'Shape', 'Scans', 'Read', 'Returned', 'Add'],
      rows: operations
        .filter(({ scans }) => scans > 0)
        .map((row) => [
          ...[...place(row), code(row.shape), row.scans, row.itemsRead, row.itemsReturned],
          code(row.indexes.join('; ')),
        ]),
    },
    {
      title: 'Throttles, conflicts and errors',
      head: ['API', 'Container', 'Operation', 'Shape', 'Throttled', 'Conflicts', 'Failed'],
      rows: operations
        .filter(({ throttled, conflicts, failed }) => throttled + conflicts + failed > 0)
        .map((row) => [
          ...[...place(row), code(row.operation), code(row.shape)],
          ...[row.throttled, row.conflicts, row.failed],
        ]),
    },
  ];
}

function findingTable(title: string, subject: string, findings: readonly Finding[]): ReportTable {
  const rows = findings.map(({ api, container, text, requests }) => [
    api,
    code(container),
    code(text),
    requests,
  ]);
  return { title, head: ['API', 'Container', subject, 'Times'], rows };
}
