// Figures as tables for a terminal, with what they are held against.

export function printTable(title, head, rows) {
  const cells = [head, ...rows].map((row) => head.map((_, column) => String(row[column] ?? '')));
  const widths = head.map((_, column) => Math.max(...cells.map((row) => row[column].length)));
  const line = (row) =>
    row
      .map((cell, column) => cell.padEnd(widths[column]))
      .join('  ')
      .trimEnd();
  console.log(`\n${title}\n${line(cells[0])}\n${widths.map((width) => '-'.repeat(width)).join('  ')}`);
  for (const row of cells.slice(1)) console.log(line(row));
}

export function number(value, digits = 2) {
  if (value === undefined || Number.isNaN(value)) return '';
  return value.toLocaleString('en-US', { maximumFractionDigits: digits, minimumFractionDigits: digits });
}

/** A row of the throughput table. */
export function loadRow(name, figures) {
  if (figures === undefined) return [name, 'not run'];
  return [
    name,
    number(figures.perSecond, 0),
    number(figures.p50Ms),
    number(figures.p99Ms),
    number(figures.cpuUs, 1),
    number(figures.serverCores),
    number(figures.stolenCores),
    figures.isClientBound ? 'client-bound' : '',
  ];
}

export const LOAD_HEAD = ['', 'ops/s', 'p50 ms', 'p99 ms', 'server CPU us/op', 'cores', 'stolen', ''];

/** `found`: see `targets`. */
export function printTargets(found) {
  const rows = found.map(({ what, value, bound, unit, goal, isMet, isFloor }) => [
    what,
    `${number(value)} ${unit}`,
    `${isFloor ? '>=' : '<='} ${number(bound)} ${unit}`,
    goal === undefined ? '' : `${number(goal)} ${unit}`,
    isMet ? 'met' : 'MISSED',
  ]);
  if (rows.length > 0) printTable('Targets', ['', 'measured', 'target', 'goal', ''], rows);
}
