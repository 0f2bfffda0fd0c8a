import type { ContainerName } from '../api/types.ts';
import { runCommand } from '../explorer/mongo-documents.ts';
import { formatCount, formatMs } from '../ui/format.ts';
import { Loaded } from '../ui/parts.tsx';
import { useLoad } from '../ui/state.ts';
import { ApplyAdvice } from './index-advice.tsx';
import { readCommandOf, type Statement } from './statements.ts';

interface PlanNode {
  operator: string;
  path?: string;
  values?: string;
  read?: { entries: number };
  terms?: PlanNode[];
  further?: number;
}

/** The header `x-orrery-explain`; see docs/reference/nosql-rules.md. */
interface Explanation {
  totalMs: number;
  retrievedCount: number;
  operators?: { operator: string; rows: number; ms: number }[];
  plan?: PlanNode;
  missingIndexes?: string[];
  /** Each as its paths and directions, such as `/a ASC`. */
  missingComposites?: string[][];
}

/** The operators from the page down to the indexes. */
export function Plan({ explanation, container }: { explanation: Explanation; container: ContainerName }) {
  const {
    totalMs,
    retrievedCount,
    operators = [],
    plan,
    missingIndexes = [],
    missingComposites = [],
  } = explanation;
  // The server also lists the time that the query yielded to other requests, which is no step of the plan.
  const steps = operators.filter(({ operator }) => operator !== 'turns of others');
  const tree = steps.reduceRight(
    (below, { operator, rows, ms }) => (
      <li>
        <strong>{operator}</strong>{' '}
        <span class="muted">
          {formatCount(rows, 'row')} · {formatMs(ms)}
        </span>
        {below && <ul>{below}</ul>}
      </li>
    ),
    plan && <Access node={plan} />,
  );
  const partOf = (spec: string) => ({
    path: spec.replace(/ \w+$/, ''),
    order: spec.endsWith(' DESC') ? 'descending' : 'ascending',
  });
  const advice = (text: string, change: object) => (
    <div key={text} class="notice warn row">
      <span class="grow">{text}</span>
      <ApplyAdvice container={container} advice={JSON.stringify(change)} />
    </div>
  );
  return (
    <>
      <p class="muted">
        Read {formatCount(retrievedCount, 'item')} in {formatMs(totalMs)}.
      </p>
      <ul class="plan">{tree}</ul>
      {missingIndexes.length > 0 &&
        advice(`An index would help on ${missingIndexes.join(', ')}.`, {
          includedPaths: missingIndexes.map((path) => ({ path })),
        })}
      {missingComposites.map((specs) =>
        advice(`A composite index would help on ${specs.join(', ')}.`, {
          compositeIndexes: [specs.map(partOf)],
        }),
      )}
    </>
  );
}

function Access({ node: { operator, path, values, read, terms, further } }: { node: PlanNode }) {
  return (
    <li>
      <strong>{operator}</strong>{' '}
      <code>
        {path} {values}
      </code>{' '}
      {read && <span class="muted">entries read: {read.entries}</span>}
      {terms && (
        <ul>
          {terms.map((term, index) => (
            <Access key={index} node={term} />
          ))}
          {further && <li>and {further} more</li>}
        </ul>
      )}
    </li>
  );
}

interface Stage {
  stage: string;
  indexName?: string;
  filter?: object;
  inputStage?: Stage;
  inputStages?: Stage[];
}

interface MongoExplanation {
  queryPlanner: { winningPlan: Stage };
  executionStats: { nReturned: number; totalDocsExamined: number; executionTimeMillis: number };
  /** Of a pipeline: the read, and the stages after it. */
  stages?: object[];
}

/** Runs the read part of a filter or pipeline to its end. */
export function MongoPlan({ statement }: { statement: Statement }) {
  const { scope } = statement;
  const explanation = useLoad(async () => {
    const command = `{"explain":${readCommandOf(statement)},"verbosity":"executionStats"}`;
    return (await runCommand(scope.reader, scope, command)).rows[0] as unknown as MongoExplanation;
  }, [statement.text]);
  return (
    <Loaded from={explanation}>
      {({ queryPlanner: { winningPlan }, executionStats: stats, stages = [] }) => (
        <>
          <p class="muted">
            Examined {formatCount(stats.totalDocsExamined, 'document')} to find{' '}
            {stats.nReturned.toLocaleString('en')} in {formatMs(stats.executionTimeMillis)}.
          </p>
          <ul class="plan">
            <Access
              node={stages
                .slice(1)
                .reduce<PlanNode>(
                  (below, stage) => ({ operator: Object.keys(stage).join(), terms: [below] }),
                  nodeOf(winningPlan),
                )}
            />
          </ul>
        </>
      )}
    </Loaded>
  );
}

function nodeOf({ stage, indexName, filter, inputStage, inputStages }: Stage): PlanNode {
  const terms = (inputStage ? [inputStage] : inputStages)?.map(nodeOf);
  return { operator: stage, path: indexName, values: JSON.stringify(filter), terms };
}
