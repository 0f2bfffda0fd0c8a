// Orrery's CPU per operation over a peer's: the tables that end a run, and the page results.md.
// A comparison is `{ title, peer, peakMb, note, rows }`, or `{ title, peer, skipped }`. A row is
// `{ name, callers, rounds, baseline }`, and `rounds` has a list of `{ cpuUs, count, p99Ms }` for Orrery, the peer and
// perhaps a bare server. `baseline` is `{ name, rounds }` for another build of Orrery.
import { number, printTable } from './report.mjs';
import { ROUNDS, spreadOf } from './statistics.mjs';

const SUMMARY_HEAD = ['Workload', 'Peer', 'Geometric mean', 'Cheaper in', 'Best', 'Worst', 'Peak MB'];
/** By title, the peer and the parts of a table of latencies. */
const LATENCIES = {
  'Latency at half load, beside a bare durable server': ['Bare', ['half1', 'half3']],
  'Latency of a cluster at half load, beside PostgreSQL with a synchronous standby': [
    'PostgreSQL',
    ['clusterLatency'],
  ],
};

const sum = (values) => values.reduce((total, value) => total + value, 0);
const costOf = (rounds) => sum(rounds.map(({ cpuUs }) => cpuUs)) / sum(rounds.map(({ count }) => count));
const costsOf = (rounds) => rounds.map((round) => costOf([round]));
const ratioOf = (row) => ratiosOf(row).median;
const ratioText = (ratio) => ratio.toLocaleString('en-US', { maximumSignificantDigits: 2 });

/** The two turns of a round follow each other, so their ratio is free of most of the machine's drift. */
function ratiosOf({ rounds: [ours, peers] }) {
  return spreadOf(ours.map((round, at) => costOf([round]) / costOf([peers[at]])));
}

function spreadText({ median, low, high }, format) {
  return low === high ? format(median) : `${format(median)} (${format(low)}–${format(high)})`;
}

const meanOf = (rows) => Math.exp(sum(rows.map((row) => Math.log(ratioOf(row)))) / rows.length);
/** The row as if its baseline were the server under test. */
const ofBaseline = ({ rounds, baseline }) => ({ rounds: [baseline.rounds, rounds[1]] });

function summaryRow({ title, peer, rows, peakMb, skipped }) {
  if (skipped !== undefined) return [title, peer, 'not run', '', '', skipped, ''];
  const sorted = rows.toSorted((a, b) => ratioOf(a) - ratioOf(b));
  const cheaper = `${rows.filter((row) => ratioOf(row) < 1).length} of ${rows.length}`;
  const extremes = [sorted[0], sorted.at(-1)].map((row) => `${ratioText(ratioOf(row))} ${row.name}`);
  return [title, peer, ratioText(meanOf(rows)), cheaper, ...extremes, number(peakMb, 0)];
}

/** The head and the rows of the table of all comparisons. */
function summaryOf(comparisons) {
  const baseline = comparisons.find(({ rows }) => rows?.[0].baseline)?.rows[0].baseline;
  if (baseline === undefined) return [SUMMARY_HEAD, comparisons.map(summaryRow)];
  const meanText = ({ rows }) => (rows?.[0].baseline ? ratioText(meanOf(rows.map(ofBaseline))) : '');
  return [
    SUMMARY_HEAD.toSpliced(3, 0, `Mean of ${baseline.name}`),
    comparisons.map((comparison) => summaryRow(comparison).toSpliced(3, 0, meanText(comparison))),
  ];
}

/** The head and the rows of a table with all operations of each peer in one row. */
function summaryByPeer(comparisons) {
  const measured = comparisons.filter(({ rows }) => rows !== undefined);
  const joined = [...new Set(measured.map(({ peer }) => peer))].map((peer) => {
    const own = measured.filter((comparison) => comparison.peer === peer);
    const rows = own.flatMap(({ title, rows: some }) =>
      some.map((row) => (own.length > 1 ? { ...row, name: `${row.name} (${title})` } : row)),
    );
    return { peer, rows, peakMb: 0 };
  });
  const [head, rows] = summaryOf(joined);
  return [head.slice(1, -1), rows.map((cells) => cells.slice(1, -1))];
}

const costText = (rounds) => (rounds ? spreadText(spreadOf(costsOf(rounds)), (us) => number(us, 0)) : '');
const msText = (spread) => (spread ? spreadText(spread, (ms) => number(ms, 1)) : '');
const p99Text = (rounds) => (rounds?.[0].p99Ms ? msText(spreadOf(rounds.map(({ p99Ms }) => p99Ms))) : '');

/** The head and the rows of a table whose `columns` are `[title, cellOf]`. Empty columns are left out. */
function tableWith(columns, rows) {
  const filled = columns.filter(([, cellOf]) => rows.some((row) => cellOf(row) !== ''));
  return [filled.map(([title]) => title), rows.map((row) => filled.map(([, cellOf]) => cellOf(row)))];
}

function tableOf(rows) {
  const earlier = rows[0].baseline?.name;
  const columns = [
    ['Operation', ({ name }) => name],
    ['Clients', ({ callers }) => callers],
    ['Orrery µs', ({ rounds }) => costText(rounds[0])],
    ['Peer µs', ({ rounds }) => costText(rounds[1])],
    ['Ratio', (row) => spreadText(ratiosOf(row), ratioText)],
    [`Ratio of ${earlier}`, (row) => (row.baseline ? spreadText(ratiosOf(ofBaseline(row)), ratioText) : '')],
    ['Ratio of totals', ({ rounds }) => ratioText(costOf(rounds[0]) / costOf(rounds[1]))],
    ['Bare node:http µs', ({ rounds }) => costText(rounds[2])],
    ['Orrery P99 ms', ({ rounds }) => p99Text(rounds[0])],
    ['Peer P99 ms', ({ rounds }) => p99Text(rounds[1])],
    [`P99 of ${earlier}`, ({ baseline }) => p99Text(baseline?.rounds)],
  ];
  return tableWith(columns, rows);
}

/** `[title, head, rows]` for each table of latencies that has figures. */
function latencyTables(results) {
  return Object.entries(LATENCIES).flatMap(([title, [peer, parts]]) => {
    const rows = parts
      .map((name) => results[name])
      .filter((part) => part?.read)
      .flatMap((part) => ['read', 'upsert'].map((scenario) => ({ scenario, part, ...part[scenario] })));
    if (rows.length === 0) return [];
    const columns = [
      ['Operation', ({ scenario }) => scenario],
      ['Regions', ({ part }) => part.regions],
      ['Per second', ({ rate }) => number(rate, 0)],
      ['Orrery P50', ({ ours }) => msText(ours.p50Ms)],
      [`${peer} P50`, ({ control }) => msText(control.p50Ms)],
      ['Orrery P99', ({ ours }) => msText(ours.p99Ms)],
      [`${peer} P99`, ({ control }) => msText(control.p99Ms)],
      [
        `P99 of ${rows.find((row) => row.baseline)?.baseline.name}`,
        ({ baseline }) => msText(baseline?.p99Ms),
      ],
      ['Peak MB', ({ part }) => number(part.peakMb, 0)],
    ];
    return [[title, ...tableWith(columns, rows)]];
  });
}

/** In the order of `parts`, whichever run has measured them. */
function comparisonsIn(results, parts) {
  return parts.map((part) => results[part]).filter((part) => part?.peer && part.title);
}

export function printComparison(title, rows) {
  printTable(title, ...tableOf(rows));
}

export function printRatios(results, parts) {
  for (const [title, ...cells] of latencyTables(results)) printTable(`${title}, in milliseconds`, ...cells);
  const comparisons = comparisonsIn(results, parts);
  if (comparisons.length > 0)
    printTable("Orrery's server CPU over the peer's; lower is better", ...summaryOf(comparisons));
}

export function ratiosDocument(results, parts) {
  const { machine, startedAt } = results;
  const comparisons = comparisonsIn(results, parts);
  const paragraphs = [
    '# Orrery beside its peers',
    "Each ratio is Orrery's server CPU per operation over the peer's, so **below 1, Orrery is cheaper**. " +
      `A figure is the median of ${ROUNDS} rounds, with the lowest and the highest in parentheses. ` +
      'The ratio of totals counts all rounds, and so also background work that falls into few of them. ' +
      '[README.md](README.md#comparisons) has the method and the command that generates this page.',
    `Measured on ${startedAt.slice(0, 10)} with Node.js ${machine.node} on ${machine.cpus} x ${machine.cpu}, ${machine.memoryGb} GB.`,
    '## By peer',
    table(...summaryByPeer(comparisons)),
    '## By workload',
    table(...summaryOf(comparisons)),
    ...comparisons.flatMap(({ title, peer, rows, note = [] }) =>
      rows === undefined ? [] : [`## ${title}, beside ${peer}`, table(...tableOf(rows))].concat(note),
    ),
  ];
  const method = "In milliseconds. All servers get random arrivals at half of Orrery's highest rate.";
  for (const [title, ...cells] of latencyTables(results))
    paragraphs.push(`## ${title}`, method, table(...cells));
  return `${paragraphs.join('\n\n')}\n`;
}

function table(head, rows) {
  return [head, head.map(() => '---'), ...rows].map((cells) => `| ${cells.join(' | ')} |`).join('\n');
}
