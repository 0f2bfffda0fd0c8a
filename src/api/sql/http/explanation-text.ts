import type { FeedResult, QueryMetrics } from '../../../engine/index.ts';
import type { PlanNode } from '../../../sql/index.ts';
import { headerJson, type Shorten } from './header-text.ts';

/** The explanation of a query's page as percent-encoded JSON, with its lists shortened to fit a header. */
export function explanationText(
  { rows, charge }: Pick<FeedResult, 'rows' | 'charge'>,
  metrics: Pick<QueryMetrics, 'totalMs' | 'compileMs' | 'retrievedCount' | 'retrievedBytes' | 'explanation'>,
): string {
  const { explanation, totalMs, compileMs, retrievedCount, retrievedBytes } = metrics;
  const head = {
    rows: rows.length,
    requestUnits: charge,
    totalMs,
    compileMs,
    retrievedCount,
    retrievedBytes,
  };
  return headerJson((shorten) => {
    if (explanation === undefined) return head;
    const lists = {
      operators: explanation.operators,
      steps: shorten(explanation.steps),
      usedIndexes: shorten(explanation.usedIndexes),
      usedComposites: shorten(explanation.usedComposites),
      missingIndexes: shorten(explanation.missingIndexes),
      missingComposites: shorten(explanation.missingComposites),
    };
    return { ...head, ...lists, plan: shortPlan(explanation.plan, shorten) };
  });
}

/** The longest path or value in the plan: a query may name longer ones than a header can hold. */
const NAME_MAX = 500;

function shortPlan(node: PlanNode, shorten: Shorten): PlanNode {
  const { path, values, terms = [] } = node;
  const shown = shorten(terms);
  const further = (node.further ?? 0) + terms.length - shown.length;
  return {
    ...node,
    ...(path === undefined ? {} : { path: path.slice(0, NAME_MAX) }),
    ...(values === undefined ? {} : { values: values.slice(0, NAME_MAX) }),
    ...(terms.length === 0 ? {} : { terms: shown.map((term) => shortPlan(term, shorten)) }),
    ...(further > 0 ? { further } : {}),
  };
}
