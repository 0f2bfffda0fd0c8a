/** The calls that configure a traversal source, such as `withSack()` and `withStrategies()`. */
import { fail } from '../errors.ts';
import { Predicate } from '../language/predicate.ts';
import { type Argument, type Call, literal, type Strategy } from '../language/syntax.ts';
import { stringOf, type Token, unfold } from '../language/values.ts';
import { operatorOf, reducing } from '../steps/accumulators.ts';
import type { Run } from './flow.ts';
import { checkSignature, signatureOf } from './step.ts';

/** TinkerPop's optimizations do not change results, so they are accepted and ignored. */
const OPTIMIZATIONS = new Set([
  'AdjacentToIncidentStrategy',
  'ByModulatorOptimizationStrategy',
  'CountStrategy',
  'EarlyLimitStrategy',
  'FilterRankingStrategy',
  'IdentityRemovalStrategy',
  'IncidentToAdjacentStrategy',
  'InlineFilterStrategy',
  'LazyBarrierStrategy',
  'MatchPredicateStrategy',
  'OrderLimitStrategy',
  'PathProcessorStrategy',
  'PathRetractionStrategy',
  'RepeatUnrollStrategy',
]);

function applyOption(run: Run, name: Argument | undefined, value: Argument | undefined): void {
  if (name === 'evaluationTimeout' || name === 'scriptEvaluationTimeout') run.budget.requestTimeout(value);
  if (name === 'materializeProperties') run.omitsProperties = value === 'tokens';
}

function applyStrategy(run: Run, { name, options }: Strategy): void {
  const list = (key: string) => unfold(literal(options.get(key) ?? []));
  if (name === 'PartitionStrategy') {
    const key = stringOf(list('partitionKey')[0]);
    run.graph.scope.push({ name: key, predicate: new Predicate('within', list('readPartitions')) });
    for (const value of list('writePartition')) run.writer.defaults.push({ name: key, value });
  } else if (name === 'ProjectionStrategy') {
    for (const key of list('includeSystemProperties')) run.graph.layout.systemProperties.add(stringOf(key));
  } else if (name === 'ReadOnlyStrategy') run.isReadOnly = true;
  else if (name === 'OptionsStrategy')
    for (const [key, value] of options.entries()) applyOption(run, key, value);
  else if (!OPTIMIZATIONS.has(name)) fail('compile', `The strategy '${name}' is not supported.`);
}

function option(name: string, pattern: string, apply: (run: Run, args: readonly Argument[]) => void) {
  return [name, { signature: signatureOf(pattern), apply }] as const;
}

const OPTIONS = new Map([
  option('withStrategies', 'Strategy*', (run, args) => {
    for (const strategy of args) applyStrategy(run, strategy as Strategy);
  }),
  option('withSideEffect', 'String Value Operator?', ({ sideEffects, budget }, [name, value, operator]) => {
    sideEffects.values.set(name as string, literal(value));
    if (operator)
      sideEffects.declare(name as string, (initial) => reducing(operator as Token, initial, budget));
  }),
  option('withSack', 'Value Operator?', (run, [value, operator]) => {
    run.seed.sack = literal(value);
    if (operator) run.mergeSacks = operatorOf(operator as Token);
  }),
  option('withBulk', 'Boolean', (run, [keepsBulk]) => {
    run.keepsBulk = keepsBulk === true;
  }),
  option('withPath', '', (run) => {
    run.seed.tracksPath = true;
  }),
  option('with', 'String Value?', (run, [name, value]) => applyOption(run, name, value)),
]);

/** Applies the leading source calls and returns the steps after them. */
export function configureSource(run: Run, calls: readonly Call[]): Call[] {
  for (const [at, call] of calls.entries()) {
    const found = OPTIONS.get(call.name);
    if (found === undefined) return calls.slice(at);
    checkSignature(call, found.signature);
    found.apply(run, call.args);
  }
  return [];
}
