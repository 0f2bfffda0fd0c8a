// Orrery's CPU per operation over a peer's: the tables that end a run, and the page results.md.
// A comparison is `{ title, peer, peakMb, note, rows }`, or `{ title, peer, skipped }`. A row is
// `{ name, callers, rounds }`, and `rounds` has a list of `{ cpuUs, count }` for Orrery, the peer and perhaps a bare server.
import { number, printTable } from './report.mjs';
import { ROUNDS, spreadOf } from './statistics.mjs';

const SUMMARY_HEAD = ['Workload', 'Peer', 'Geometric mean', 'Cheaper in', 'Best', 'Worst', 'Peak MB'];
const ROW_HEAD = ['Operation', 'Clients', 'Orrery µs', 'Peer µs', 'Ratio', 'Ratio of totals'];
const LATENCY_HEAD = [
  'Operation',
  'Regions',
  'Per second',
  'Orrery P50',
  'Bare P50',
  'Orrery P99',
  'Bare P99',
  'Peak MB',
];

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

function summaryRow({ title, peer, rows, peakMb, skipped }) {
  if (skipped !== undefined) return [title, peer, 'not run', '', '', skipped, ''];
  const sorted = rows.toSorted((a, b) => ratioOf(a) - ratioOf(b));
  const mean = Math.exp(sum(rows.map((row) => Math.log(ratioOf(row)))) / rows.length);
  const cheaper = `${rows.filter((row) => ratioOf(row) < 1).length} of ${rows.length}`;
  const extremes = [sorted[0], sorted.at(-1)].map((row) => `${ratioText(ratioOf(row))} ${row.name}`);
  return [title, peer, ratioText(mean), cheaper, ...extremes, number(peakMb, 0)];
}

/** The head and the rows of a comparison's table. */
function tableOf(rows) {
  const hasBare = rows.some(({ rounds }) => rounds.length > 2);
  const cellsOf = (row) => {
    const [ours, peers, bare = ''] = row.rounds.map((rounds) =>
      spreadText(spreadOf(costsOf(rounds)), (us) => number(us, 0)),
    );
    const totals = ratioText(costOf(row.rounds[0]) / costOf(row.rounds[1]));
    return [row.name, row.callers, ours, peers, spreadText(ratiosOf(row), ratioText), totals].concat(
      hasBare ? bare : [],
    );
  };
  return [ROW_HEAD.concat(hasBare ? 'Bare node:http µs' : []), rows.map(cellsOf)];
}

function latencyRows({ half1, half3 }) {
  const text = (spread) => spreadText(spread, (ms) => number(ms, 1));
  return [half1, half3].flatMap((part) =>
    (part === undefined ? [] : ['read', 'upsert']).map((scenario) => {
      const { rate, ours, control } = part[scenario];
      const latencies = [ours.p50Ms, control.p50Ms, ours.p99Ms, control.p99Ms].map(text);
      return [scenario, part.regions, number(rate, 0), ...latencies, number(part.peakMb, 0)];
    }),
  );
}

/** In the order of `parts`, whichever run has measured them. */
function comparisonsIn(results, parts) {
  return parts.map((part) => results[part]).filter((part) => part?.peer && part.title);
}

export function printComparison(title, rows) {
  printTable(title, ...tableOf(rows));
}

export function printRatios(results, parts) {
  const [latencies, rows] = [latencyRows(results), comparisonsIn(results, parts).map(summaryRow)];
  if (latencies.length > 0) printTable('Latency at half load, in milliseconds', LATENCY_HEAD, latencies);
  if (rows.length > 0) printTable("Orrery's server CPU over the peer's; lower is better", SUMMARY_HEAD, rows);
}

export function ratiosDocument(results, parts) {
  const { machine, startedAt } = results;
  const comparisons = comparisonsIn(results, parts);
  const latencies = latencyRows(results);
  const paragraphs = [
    '# Orrery beside its peers',
    "Each ratio is Orrery's server CPU per operation over the peer's, so **below 1, Orrery is cheaper**. " +
      `A figure is the median of ${ROUNDS} rounds, with the lowest and the highest in parentheses. ` +
      'The ratio of totals counts all rounds, and so also background work that falls into few of them. ' +
      '[README.md](README.md#comparisons) has the method and the command that generates this page.',
    `Measured on ${startedAt.slice(0, 10)} with Node.js ${machine.node} on ${machine.cpus} x ${machine.cpu}, ${machine.memoryGb} GB.`,
    table(SUMMARY_HEAD, comparisons.map(summaryRow)),
    ...comparisons.flatMap(({ title, peer, rows, note = [] }) =>
      rows === undefined ? [] : [`## ${title}, beside ${peer}`, table(...tableOf(rows))].concat(note),
    ),
  ];
  if (latencies.length > 0) {
    paragraphs.push(
      '## Latency at half load, beside a bare durable server',
      "In milliseconds. Both servers get random arrivals at half of Orrery's highest rate.",
      table(LATENCY_HEAD, latencies),
    );
  }
  return `${paragraphs.join('\n\n')}\n`;
}

function table(head, rows) {
  return [head, head.map(() => '---'), ...rows].map((cells) => `| ${cells.join(' | ')} |`).join('\n');
}
