// Orrery's CPU per operation over a peer's: the tables that end a run, and the page results.md.
// A comparison is `{ title, peer, regions, rows, note, skipped }`. A row is `{ name, kind, callers, seconds, rounds,
// baseline }`, and `rounds` has a list of `{ cpuUs, count, p99Ms }` for Orrery, the peer and perhaps a bare server.
// `baseline` is `{ name, rounds }` for another build of Orrery.
import { number, printTable } from './report.mjs';
import { ROUNDS, spreadOf } from './statistics.mjs';

/** No mean spans kinds: one aggregate that an index answers would outweigh all other rows. */
export const KINDS = {
  point: 'Point operations',
  query: 'Application queries',
  aggregate: 'Aggregates',
  bulk: 'Bulk work',
};

const sum = (values) => values.reduce((total, value) => total + value, 0);
const countOf = (rounds) => sum(rounds.map(({ count }) => count));
/** Of all rounds together. A median would leave out the checkpoints, which fall into few of them. */
const costOf = (rounds) => sum(rounds.map(({ cpuUs }) => cpuUs)) / countOf(rounds);
const ratioOf = ([ours, peers]) => costOf(ours) / costOf(peers);
const ratioText = (ratio) => ratio.toLocaleString('en-US', { maximumSignificantDigits: 2 });
const costText = (rounds) => (rounds ? number(costOf(rounds), 0) : '');

function ratioWithSpread([ours, peers]) {
  const { low, high } = spreadOf(ours.map((round, at) => ratioOf([[round], [peers[at]]])));
  return `${ratioText(ratioOf([ours, peers]))} (${ratioText(low)}–${ratioText(high)})`;
}

function p99Text(rounds) {
  if (!rounds?.[0].p99Ms) return '';
  const { median, low, high } = spreadOf(rounds.map(({ p99Ms }) => p99Ms));
  return `${number(median, 1)} (${number(low, 1)}–${number(high, 1)})`;
}

/** The geometric mean of the rows' ratios, and the worst. */
function meanText(rows) {
  const ratios = rows.map(({ rounds }) => ratioOf(rounds));
  if (ratios.length < 2) return ratios.map(ratioText).join();
  const mean = Math.exp(sum(ratios.map(Math.log)) / ratios.length);
  return `${ratioText(mean)} (${ratioText(Math.max(...ratios))})`;
}

/** The head and the rows of a table whose `columns` are `[title, cellOf]`. Empty columns are left out. */
function tableWith(columns, rows) {
  const filled = columns.filter(([, cellOf]) => rows.some((row) => cellOf(row) !== ''));
  return [filled.map(([title]) => title), rows.map((row) => filled.map(([, cellOf]) => cellOf(row)))];
}

function summaryOf(comparisons) {
  const kinds = Object.entries(KINDS).map(([kind, title]) => [
    title,
    ({ rows }) => meanText(rows.filter((row) => row.kind === kind)),
  ]);
  const columns = [
    ['Workload', ({ title }) => title],
    ['Peer', ({ peer }) => peer],
    ["Orrery's regions", ({ regions }) => regions],
    ...kinds,
    ['Not run', ({ skipped = '' }) => skipped],
  ];
  return tableWith(columns, comparisons);
}

function tableOf(rows) {
  const earlier = rows[0].baseline?.name;
  const columns = [
    ['Operation', ({ name }) => name],
    ['Kind', ({ kind }) => kind],
    ['Clients', ({ callers }) => callers],
    ['Orrery µs', ({ rounds }) => costText(rounds[0])],
    ['Peer µs', ({ rounds }) => costText(rounds[1])],
    ['Ratio', ({ rounds }) => ratioWithSpread(rounds)],
    [
      `Ratio of ${earlier}`,
      ({ rounds, baseline }) => (baseline ? ratioWithSpread([baseline.rounds, rounds[1]]) : ''),
    ],
    [
      'Sustained',
      ({ rounds, seconds }) => (seconds ? `${number(countOf(rounds[0]), 0)} in ${seconds} s` : ''),
    ],
    ['Bare node:http µs', ({ rounds }) => costText(rounds[2])],
    ['Orrery P99 ms', ({ rounds }) => p99Text(rounds[0])],
    ['Peer P99 ms', ({ rounds }) => p99Text(rounds[1])],
    [`P99 of ${earlier}`, ({ baseline }) => p99Text(baseline?.rounds)],
  ];
  return tableWith(columns, rows);
}

/** See `latency.mjs` for the figures. */
function latencyTable(parts) {
  const rows = parts.flatMap((part) => (part.latencies ?? []).map((row) => ({ ...part, ...row })));
  const columns = [
    ['Orrery', ({ title }) => title],
    ['Peer', ({ peer }) => peer],
    ['Operation', ({ name }) => name],
    ['Per second', ({ rate }) => number(rate, 0)],
    ['Seconds', ({ seconds }) => seconds],
    ['P50', ({ ours }) => number(ours.p50Ms, 1)],
    ["Peer's P50", ({ control }) => number(control.p50Ms, 1)],
    ['P99', ({ ours }) => number(ours.p99Ms, 1)],
    ["Peer's P99", ({ control }) => number(control.p99Ms, 1)],
    [
      `P99 of ${rows.find((row) => row.baseline)?.baseline.name}`,
      ({ baseline }) => number(baseline?.p99Ms, 1),
    ],
  ];
  return tableWith(columns, rows);
}

/** See `top-rate.mjs` for the figures. */
function rateTable(parts) {
  const columns = [
    ['Server', ({ name }) => name],
    ['Regions or replicas', ({ copies }) => copies],
    [
      'Operations a second',
      ({ rate, isMet }) => `${isMet ? '' : 'fails at '}${number(Math.round(rate / 100) * 100, 0)}`,
    ],
    ['Read P99 ms', ({ readP99Ms }) => number(readP99Ms, 1)],
    ['Upsert P99 ms', ({ writeP99Ms }) => number(writeP99Ms, 1)],
    ['Upsert P50 ms', ({ writeP50Ms }) => number(writeP50Ms, 1)],
    ['CPU µs', ({ cpuUs }) => number(cpuUs, 0)],
  ];
  return tableWith(
    columns,
    parts.flatMap(({ rates = [] }) => rates),
  );
}

/** The tables that sum up the parts with these `names`, each as `[title, legend, head, rows]`. */
function summariesOf(results, names) {
  const parts = names.flatMap((name) => results[name] ?? []);
  return [
    [
      'The highest rate with P99 under 10 ms',
      'Point reads and durable upserts, half each, through whole rounds of checkpoints.',
      ...rateTable(parts),
    ],
    [
      'CPU by kind',
      "The geometric mean of Orrery's CPU over the peer's, with the worst operation in parentheses.",
      ...summaryOf(parts.filter(({ rows }) => rows)),
    ],
    [
      'Latency at half load',
      "In milliseconds. All servers get random arrivals at half of Orrery's highest rate.",
      ...latencyTable(parts),
    ],
  ].filter((summary) => summary.at(-1).length > 0);
}

const headingOf = ({ title, regions, peer }) =>
  `${title}, ${regions} region${regions > 1 ? 's' : ''}, beside ${peer}`;

export function printComparison(comparison) {
  printTable(headingOf(comparison), ...tableOf(comparison.rows));
  console.log(comparison.note);
}

export function printRatios(results, names) {
  for (const [title, legend, ...cells] of summariesOf(results, names))
    printTable(`${title}. ${legend}`, ...cells);
}

export function ratiosDocument(results, names) {
  const { machine, startedAt, version, note = [] } = results;
  const paragraphs = [
    '# Orrery beside its peers',
    "Each ratio is Orrery's server CPU per operation over the peer's, so **below 1, Orrery is cheaper**. " +
      `An operation's ratio counts all of ${ROUNDS} rounds, and has the lowest and the highest round in parentheses. ` +
      '[README.md](README.md#comparisons) has the method and the command that generates this page.',
    `Version ${version}, measured on ${startedAt.slice(0, 10)} with Node.js ${machine.node} on ${machine.cpus} x ${machine.cpu}, ${machine.memoryGb} GB.`,
    note,
    summariesOf(results, names).flatMap(([title, legend, ...cells]) => [
      `## ${title}`,
      legend,
      table(...cells),
    ]),
    ...names
      .map((name) => results[name])
      .filter((part) => part?.rows?.length > 0)
      .map((part) => [`## ${headingOf(part)}`, table(...tableOf(part.rows))].concat(part.note ?? [])),
  ];
  return `${paragraphs.flat().join('\n\n')}\n`;
}

function table(head, rows) {
  return [head, head.map(() => '---'), ...rows].map((cells) => `| ${cells.join(' | ')} |`).join('\n');
}
