/** Adds slow statements to the log of slow operations, with `?` in place of their constants. */

import { finish } from '../../base/index.ts';
import { KEYS_PER_REQUEST_MAX, keepsMost, scanByReads } from '../../monitor/index.ts';
import { listShape, outcomeOfError, withShortLists } from '../protocol/index.ts';
import { type Token, Tokens } from './cql/tokens.ts';
import { ERROR_CODES, errorKindOf } from './errors.ts';
import type { Plan } from './plan/plan.ts';
import type { Request, Result } from './request.ts';
import { keyOf, subjectOf } from './statement-subject.ts';

const TOKENS_MAX = 2000;
/** The shape of a longer statement is not computed: tokenizing it again would hold up other clients. */
const SHAPED_LENGTH_MAX = 256 * 1024;

/** Counts a request's costs, and logs a slow one. `result` is undefined if it failed. */
export function noteIfSlow(
  request: Request,
  plans: readonly Plan[],
  result: Result | undefined,
  error?: unknown,
): void {
  const { slowLog, runtime } = request.node.context;
  const durationMs = runtime.monotonicMs() - request.arrivedMs;
  const { table, source, suggestedIndex } = plans[0] ?? {};
  if (table === undefined || source === undefined || table.keyspace.isSystem) return;
  const decidedIn = deciderOf(request, plans);
  if (decidedIn !== undefined) slowLog?.noteDecided('cassandra', table.path, decidedIn, undefined);
  if (slowLog === undefined || (slowLog.costs === undefined && !slowLog.wants(durationMs))) return;
  const describe: Parameters<typeof slowLog.report>[1] = () => ({
    api: 'cassandra',
    database: table.path.database,
    container: table.path.container,
    operation: plans.length > 1 ? 'batch' : source.kind,
    shape: listShape(new Set(plans), shapeOfPlan),
    charge: request.charge,
    itemsRead: source.kind === 'select' ? request.examined : null,
    itemsReturned: result?.kind === 'rows' ? result.rows.length : 0,
    failed: result === undefined,
    cancelled: request.isCancelled,
    errorCode: error === undefined ? undefined : ERROR_CODES[errorKindOf(error, source.kind !== 'select')],
    decidedIn,
    suggestedIndexes: suggestedIndex === undefined ? [] : [suggestedIndex],
  });
  const { partitions = [] } = request;
  slowLog.costs?.note(describe, {
    outcome: isUnapplied(result) ? 'conflict' : outcomeOfError(error),
    keys: partitions.length > KEYS_PER_REQUEST_MAX ? [] : partitions.map(keyOf),
    scan:
      partitions.length === 0 && result?.kind === 'rows'
        ? scanByReads(request.examined, result.rows.length)
        : undefined,
    isUnselective: keepsMost(request.examined, request.examined - request.spared),
    revision: request.node.context.engine.account.revision,
  });
  if (slowLog.wants(durationMs)) slowLog.report(durationMs, describe, request.trace);
}

/** This region, if it has run the statements as the decider or as a home. */
function deciderOf({ node }: Request, plans: readonly Plan[]): string | undefined {
  const { forwarder, engine } = node.context;
  if (forwarder?.mayDecide !== true) return undefined;
  const statements = plans.map((plan) => ({ plan }));
  return subjectOf(forwarder, statements, false) === undefined ? undefined : engine.region;
}

/** Lists a request on a user's table in `GET /running`, until the caller calls the result. */
export function listAsRunning(request: Request, plans: readonly Plan[]): (() => void) | undefined {
  const { table, source } = plans[0] ?? {};
  if (table === undefined || source === undefined || table.keyspace.isSystem) return undefined;
  const cancel = () => {
    request.isCancelled = true;
  };
  return request.node.context.slowLog?.running.begin({
    startedMs: request.arrivedMs,
    describe: () => ({
      api: 'cassandra',
      ...table.path,
      operation: plans.length > 1 ? 'batch' : source.kind,
      shape: listShape(new Set(plans), shapeOfPlan),
    }),
    cancel: source.kind === 'select' ? cancel : undefined,
  });
}

/** Whether the condition of a lightweight transaction has failed. */
function isUnapplied(result: Result | undefined): boolean {
  return result?.kind === 'rows' && result.columns[0]?.name === '[applied]' && result.rows[0]?.[0] === false;
}

/** Shapes are cached, because under overload every run of a prepared statement is slow. */
const shapes = new WeakMap<Plan, string>();

function shapeOfPlan(plan: Plan): string {
  const shape = shapes.get(plan) ?? statementShape(plan.source?.text ?? '');
  shapes.set(plan, shape);
  return shape;
}

/** The start of a valid statement without its comments, with `?` for each constant. */
export function statementShape(text: string): string {
  if (text.length > SHAPED_LENGTH_MAX) return '…';
  const tokens = finish(Tokens.of(text));
  let shape = '';
  for (let count = 0; count < TOKENS_MAX && tokens.peek().kind !== 'end'; count++) {
    const token = tokens.take();
    const isApart = count > 0 && /[\s/]/.test(text.charAt(token.position - 1));
    shape += (isApart ? ' ' : '') + tokenShape(token, text);
  }
  return withShortLists(shape);
}

function tokenShape({ kind, text, position }: Token, source: string): string {
  if (kind === 'quoted') return `"${text.replaceAll('"', '""')}"`;
  // The lexer takes an ISO 8601 duration for a word.
  const isName = kind === 'word' && text !== 'null' && !/^pt?\d+[ymwdhs][\dymdths]*$/.test(text);
  return isName || kind === 'symbol' ? source.slice(position, position + text.length) : '?';
}
