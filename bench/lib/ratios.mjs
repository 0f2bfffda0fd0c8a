// Orrery's CPU per operation over a peer's: the table that ends a run, and the page results.md.
// A comparison is `{ title, peer, note, rows: [{ name, callers, oursUs, peerUs }] }`, or `{ title, peer, skipped }`.
import { number, printTable } from './report.mjs';

const SUMMARY_HEAD = ['Workload', 'Peer', 'Geometric mean', 'Cheaper in', 'Best', 'Worst'];
const ROW_HEAD = ['Operation', 'Clients', 'Orrery µs', 'Peer µs', 'Ratio'];

const comparisonsIn = (results) => Object.values(results).filter((part) => part?.peer && part.title);
const ratioOf = ({ oursUs, peerUs }) => oursUs / peerUs;
const ratioText = (ratio) => ratio.toLocaleString('en-US', { maximumSignificantDigits: 2 });

function summaryRow({ title, peer, rows, skipped }) {
  if (skipped !== undefined) return [title, peer, 'not run', '', '', skipped];
  const sorted = rows.toSorted((a, b) => ratioOf(a) - ratioOf(b));
  const mean = Math.exp(rows.reduce((sum, row) => sum + Math.log(ratioOf(row)), 0) / rows.length);
  const cheaper = `${rows.filter((row) => ratioOf(row) < 1).length} of ${rows.length}`;
  const extremes = [sorted[0], sorted.at(-1)].map((row) => `${ratioText(ratioOf(row))} ${row.name}`);
  return [title, peer, ratioText(mean), cheaper, ...extremes];
}

function cellsOf(row) {
  return [row.name, row.callers, number(row.oursUs, 0), number(row.peerUs, 0), ratioText(ratioOf(row))];
}

export function printComparison(title, rows) {
  printTable(title, ROW_HEAD, rows.map(cellsOf));
}

export function printRatios(results) {
  const rows = comparisonsIn(results).map(summaryRow);
  if (rows.length > 0) printTable("Orrery's server CPU over the peer's; lower is better", SUMMARY_HEAD, rows);
}

export function ratiosDocument(results) {
  const { machine, startedAt } = results;
  const comparisons = comparisonsIn(results).filter(({ rows }) => rows !== undefined);
  const paragraphs = [
    '# Orrery beside its peers',
    "Each ratio is Orrery's server CPU per operation over the peer's, so **below 1, Orrery is cheaper**. " +
      '[README.md](README.md#comparisons) has the method and the command that generates this page.',
    `Measured on ${startedAt.slice(0, 10)} with Node.js ${machine.node} on ${machine.cpus} x ${machine.cpu}, ${machine.memoryGb} GB.`,
    table(SUMMARY_HEAD, comparisons.map(summaryRow)),
    ...comparisons.flatMap(({ title, peer, rows, note = [] }) =>
      [`## ${title}, beside ${peer}`, table(ROW_HEAD, rows.map(cellsOf))].concat(note),
    ),
  ];
  return `${paragraphs.join('\n\n')}\n`;
}

function table(head, rows) {
  return [head, head.map(() => '---'), ...rows].map((cells) => `| ${cells.join(' | ')} |`).join('\n');
}
