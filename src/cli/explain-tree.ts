interface Step {
  readonly kind: string;
  readonly path?: string;
  readonly calls: number;
  readonly entries: number;
  readonly bytes: number;
  readonly ms: number;
  readonly isDropped?: boolean;
}

interface PlanNode {
  readonly operator: string;
  readonly path?: string;
  readonly values?: string;
  readonly isExact: boolean;
  readonly estimate: { readonly atLeast: number; readonly atMost: number };
  readonly read?: { readonly calls: number; readonly entries: number; readonly ms: number };
  readonly terms?: readonly PlanNode[];
  readonly further?: number;
}

interface OperatorTime {
  readonly operator: string;
  readonly rows: number;
  readonly ms: number;
}

/** The server's explanation of one page of a query; see docs/reference/nosql-rules.md. */
export interface Explanation {
  readonly rows: number;
  readonly requestUnits: number;
  readonly totalMs: number;
  readonly compileMs: number;
  readonly operators: readonly OperatorTime[];
  readonly plan: PlanNode;
  readonly steps: readonly Step[];
  readonly missingIndexes: readonly string[];
  readonly missingComposites: readonly (readonly string[])[];
}

interface Branch {
  readonly text: string;
  readonly branches: readonly Branch[];
}

/** The pseudo-operator for the time in which the query had yielded to other requests. It has no rows. */
const TURNS = 'turns of others';

/** The explanation as the lines of a tree, with each operator above its inputs. */
export function explanationLines(explanation: Explanation): string[] {
  const { rows, requestUnits, totalMs, compileMs, plan, steps } = explanation;
  const { missingIndexes, missingComposites } = explanation;
  const operators = explanation.operators.filter(({ operator }) => operator !== TURNS);
  const turns = explanation.operators.filter(({ operator }) => operator === TURNS);
  const measured = [...explanation.operators, ...steps].reduce((sum, { ms }) => sum + ms, compileMs);
  const reading = [...steps.map(stepBranch), leaf('condition', [planBranch(plan)])];
  const rowsFrom = operators.reduceRight<readonly Branch[]>(
    (branches, { operator, rows: count, ms }) => [
      leaf(
        `${operator}  ${count} ${operator === 'user-defined functions' ? 'calls' : 'rows'}${time(ms)}`,
        branches,
      ),
    ],
    reading,
  );
  const page = leaf(`page of ${rows} rows  ${requestUnits.toFixed(2)} RU${time(totalMs)}`, [
    leaf(`compile${time(compileMs)}`),
    ...turns.map(({ ms }) => leaf(`${TURNS}${time(ms)}`)),
    leaf(`plan, wait and the rest${time(Math.max(0, totalMs - measured))}`),
    ...rowsFrom,
  ]);
  const lines = [page.text, ...linesBelow(page, '')];
  if (missingIndexes.length > 0) lines.push(`no index on ${missingIndexes.join(', ')}`);
  for (const specs of missingComposites) lines.push(`a composite index would help: ${specs.join(', ')}`);
  return lines;
}

function leaf(text: string, branches: readonly Branch[] = []): Branch {
  return { text, branches };
}

function time(ms: number): string {
  return `  ${ms.toFixed(2)} ms`;
}

function stepBranch({ kind, path, calls, entries, bytes, ms, isDropped }: Step): Branch {
  const what = path === undefined ? kind : `${kind} ${path}`;
  const count = kind === 'item load' ? `${entries} items of ${bytes} bytes` : `${entries} entries`;
  return leaf(`${what}  ${count}${readsText(calls)}${time(ms)}${isDropped === true ? ', not used' : ''}`);
}

function readsText(calls: number): string {
  return ` in ${calls} ${calls === 1 ? 'read' : 'reads'}`;
}

function planBranch({
  operator,
  path,
  values,
  isExact,
  estimate,
  read,
  terms = [],
  further,
}: PlanNode): Branch {
  const what = [operator, path, values].filter((part) => part !== undefined).join(' ');
  const { atLeast, atMost } = estimate;
  const expected = atLeast === atMost ? atMost : `${atLeast} to ${atMost}`;
  const told = [`${expected} entries expected besides new writes`];
  if (read !== undefined) told.push(`${read.entries} read in ${read.ms.toFixed(2)} ms`);
  else if (operator === 'index') told.push('not read');
  if (!isExact) told.push('items must be loaded');
  const rest = further === undefined ? [] : [leaf(`${further} more`)];
  return leaf(`${what}  (${told.join(', ')})`, [...terms.map(planBranch), ...rest]);
}

function linesBelow({ branches }: Branch, indent: string): string[] {
  return branches.flatMap((branch, place) => {
    const isLast = place === branches.length - 1;
    return [
      `${indent}${isLast ? '└─' : '├─'} ${branch.text}`,
      ...linesBelow(branch, `${indent}${isLast ? '   ' : '│  '}`),
    ];
  });
}
