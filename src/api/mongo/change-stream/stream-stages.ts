import type { WorkBudget } from '../../../base/index.ts';
import { type Doc, firstName, isDoc, keyOf, type MaybeValue, MongoError } from '../bson/index.ts';
import { isRandom } from '../expression/index.ts';
import { Fields } from '../fields.ts';
import { compileFilter, type Matcher } from '../match/index.ts';
import type { Operation } from '../operation.ts';
import { type Batches, runPipeline } from '../pipeline/index.ts';
import { batchesOf } from '../query/aggregation.ts';
import { filterFields } from '../query/covered-fields.ts';
import { pipelineContext } from '../query/pipeline-context.ts';
import { decodeFragmentToken, type FragmentPosition, splitEvent } from './large-events.ts';

const PERMITTED = [
  '$match',
  '$project',
  '$addFields',
  '$set',
  '$unset',
  '$replaceRoot',
  '$replaceWith',
  '$redact',
];
const SPLIT = '$changeStreamSplitLargeEvent';
/** The work, in request units, after which `admits` leaves a batch's slow filter to the pipeline. */
const TRIED_UNITS_MAX = 2;

/** Whether the stages end with the one that splits large events. Throws if it is misused. */
function endsWithSplit(stages: readonly Doc[]): boolean {
  const at = stages.findIndex((stage) => stage.size === 1 && stage.has(SPLIT));
  if (at < 0) return false;
  const spec = stages[at]?.get(SPLIT);
  if (!isDoc(spec) || spec.size > 0) throw new MongoError(7182800, `${SPLIT} spec should be an empty object`);
  if (at < stages.length - 1)
    throw new MongoError(7182802, `${SPLIT} must be the last stage in the pipeline`);
  return true;
}

/** The filters of the first `$match` stages, as far as they do not read the resume token. */
function leadingFilters(stages: readonly Doc[]): Doc[] {
  const filters: Doc[] = [];
  for (const stage of stages) {
    const filter = stage.get('$match');
    const fields = isDoc(filter) ? filterFields(filter, []) : undefined;
    if (fields === undefined || [...fields].some((field) => /^_id(\.|$)/.test(field))) break;
    // A filter may be tested twice, which would square the share that a random one admits.
    if (isRandom(filter)) break;
    filters.push(filter as Doc);
  }
  return filters;
}

export class StreamStages {
  readonly splits: boolean;
  /**
   * The options of `$changeStream`. In place of a fragment's token they have the position before its event.
   */
  readonly options: Fields;
  readonly #run: (events: Doc[]) => Batches;
  readonly #tests: readonly Matcher['test'][];
  readonly #resumed: FragmentPosition | undefined;
  readonly #budget: WorkBudget;
  /** The budget's units when the current batch began. */
  #startUnits: number | undefined;
  #hasEvents = false;

  constructor(operation: Operation, stages: readonly Doc[], options: Fields) {
    this.splits = endsWithSplit(stages);
    const others = this.splits ? stages.slice(0, -1) : stages;
    const evaluation = operation.contextFor(undefined);
    const context = pipelineContext(operation, evaluation);
    // This throws for invalid stages.
    runPipeline(others, batchesOf([]), context);
    const matchers = leadingFilters(others).map((filter) => compileFilter(filter, evaluation));
    // `admits` cannot yield, so it only tries a filter that may be slow, and the pipeline decides.
    const slow = matchers.findIndex(({ mayBeSlow }) => mayBeSlow);
    const rest = others.slice(slow < 0 ? matchers.length : slow);
    const { evaluator, budget } = operation;
    this.#budget = budget;
    this.#tests = matchers
      .slice(0, slow < 0 ? undefined : slow + 1)
      .map(({ test, mayBeSlow }) =>
        mayBeSlow ? (event) => this.#hasTriedEnough() || evaluator.ifQuick(test, event) !== false : test,
      );
    this.#run = (events) => runPipeline(rest, batchesOf(events), context);
    const refused = others.map(firstName).find((name) => !PERMITTED.includes(name ?? ''));
    if (refused)
      throw new MongoError('IllegalOperation', `${refused} is not permitted in a $changeStream pipeline`);
    const start = options.value('resumeAfter') === undefined ? 'startAfter' : 'resumeAfter';
    const token = options.document(start);
    const resumed = token && decodeFragmentToken(token);
    if (resumed !== undefined && !this.splits)
      throw new MongoError(
        'ChangeStreamFatalError',
        `To resume from a split event, the $changeStream pipeline must include a ${SPLIT} stage`,
      );
    this.#resumed = resumed;
    this.options = resumed
      ? new Fields(options.name, new Map(options.body).set(start, resumed.before))
      : options;
  }

  #hasTriedEnough(): boolean {
    this.#startUnits ??= this.#budget.units;
    return this.#budget.units - this.#startUnits > TRIED_UNITS_MAX;
  }

  /** The token of the fragment at which the stream resumed, until the stream has read an event. */
  get fragmentToken(): Doc | undefined {
    return this.#hasEvents ? undefined : this.#resumed?.token;
  }

  /**
   * Runs the first `$match` stages. They need no resume token, which costs more than the rest of an event.
   */
  admits(event: Doc): boolean {
    return this.#tests.every((test) => test(event));
  }

  /**
   * Runs the other stages on admitted events. `before` is the token of the position before the events. Only a
   * stream that `splits` needs it.
   */
  async apply(events: Doc[], before: MaybeValue): Promise<Doc[]> {
    this.#startUnits = undefined;
    if (events.length === 0) return events;
    this.#hasEvents = true;
    const positions = new Map(events.map((event, at) => [keyOf(event.get('_id') ?? null), at]));
    const results: Doc[] = [];
    for await (const batch of this.#run(events))
      for (const event of batch) {
        const at = positions.get(keyOf(event.get('_id') ?? null));
        if (at === undefined)
          throw new MongoError(
            'ChangeStreamFatalError',
            'The pipeline modified the _id field, which holds the resume token',
          );
        if (!this.splits) results.push(event);
        else results.push(...splitEvent(event, events[at - 1]?.get('_id') ?? before, this.#resumed));
      }
    return results;
  }
}
