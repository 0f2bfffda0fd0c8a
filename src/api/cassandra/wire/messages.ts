/** Decodes and runs the messages that carry statements: QUERY, EXECUTE and BATCH. */
import { mapSteps, StepCounter, type Steps, WORK_PER_TURN } from '../../../base/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import type { Ending } from '../../../monitor/index.ts';
import { PartialWriteError } from '../../protocol/index.ts';
import type { CqlNode } from '../cql-node.ts';
import { CqlError, refuse } from '../errors.ts';
import { type Plan, runBatch } from '../plan/plan.ts';
import type { Request, Result, Session } from '../request.ts';
import { listAsRunning, noteIfSlow } from '../slow-report.ts';
import type { BoundStatement } from '../statement-subject.ts';
import type { Reader, Writer } from '../types/bytes.ts';
import { bindValues, readParameters, readStatement, violation } from './requests.ts';
import { type Attempt, writeResult } from './responses.ts';

export const OPCODES = {
  error: 0x00,
  startup: 0x01,
  ready: 0x02,
  authenticate: 0x03,
  options: 0x05,
  supported: 0x06,
  query: 0x07,
  result: 0x08,
  prepare: 0x09,
  execute: 0x0a,
  register: 0x0b,
  event: 0x0c,
  batch: 0x0d,
  authResponse: 0x0f,
  authSuccess: 0x10,
};

export interface Response {
  readonly opcode: number;
  readonly charge?: number;
  /** Of an error that another node or region has encoded. */
  readonly ending?: Ending;
  write?(out: Writer): void;
}

export interface Message {
  readonly opcode: number;
  readonly version: number;
  readonly body: Reader;
  /** What an error response needs to know about the request. It is filled in as the body is decoded. */
  readonly attempt: Attempt;
  readonly trace?: Request['trace'];
  /** Called when the request begins to wait for another region. */
  readonly onForward?: () => void;
}

/** A message whose statements are compiled and have their values. */
export interface BoundMessage {
  readonly request: Request;
  readonly statements: readonly BoundStatement[];
  /** The ids of its prepared statements. */
  readonly ids: readonly Buffer[];
  /** The bytes of its body, without a custom payload. */
  readonly length: number;
  readonly isLoggedBatch: boolean;
  run(): Promise<Result>;
  write(out: Writer, result: Result): void;
}

/** Of compiling a statement. The 16 bytes of a prepared one's id stand for binding its values. */
const WORK_PER_CHARACTER = 250;
const ENTRY_WORK = 500;
const BATCH_TYPES = ['logged', 'unlogged', 'counter'] as const;

/** Returns a promise for a long statement or batch. */
export function bindMessage(
  node: CqlNode,
  session: Session,
  message: Message,
): BoundMessage | Promise<BoundMessage> {
  return node.inTurns((message.opcode === OPCODES.batch ? bindBatch : bindStatement)(node, session, message));
}

function planOf(node: CqlNode, source: Buffer | string, keyspace: string | undefined): Steps<Plan> {
  return typeof source === 'string' ? node.compile(source, keyspace) : node.planOf(source);
}

function* bindStatement(
  node: CqlNode,
  session: Session,
  { opcode, version, body, attempt, trace, onForward }: Message,
): Steps<BoundMessage> {
  const length = body.remaining;
  const isPrepared = opcode === OPCODES.execute;
  const source = readSource(body, isPrepared);
  const metadataId = isPrepared && version >= 5 ? body.raw(body.short()) : undefined;
  const parameters = readParameters(body, version);
  const plan = yield* planOf(node, source, parameters.keyspace ?? session.keyspace);
  attempt.consistency = parameters.consistency;
  attempt.writeType = plan.isRead ? undefined : 'SIMPLE';
  const request = node.request(plan, session, parameters, yield* bindValues(plan.variables, parameters));
  if (trace !== undefined) request.trace = trace;
  request.onForward = onForward;
  // Only results with fixed columns can skip their metadata. Those of a conditional write depend on its
  // outcome.
  const known = metadataId &&
    plan.columns && { id: metadataId, isSkipped: parameters.skipsMetadata === true };
  return {
    request,
    statements: [{ plan, values: request.values }],
    ids: typeof source === 'string' ? [] : [source],
    length,
    isLoggedBatch: plan.isLoggedBatch === true,
    run() {
      // A plan may refuse its values at once. As a rejection, that is traced like any other failure.
      try {
        return plan.run(request);
      } catch (error) {
        return Promise.reject(error);
      }
    },
    write: (out, result) => writeResult(out, result, version, known),
  };
}

function* bindBatch(
  node: CqlNode,
  session: Session,
  { version, body, attempt, trace, onForward }: Message,
): Steps<BoundMessage> {
  const length = body.remaining;
  const type = BATCH_TYPES[body.byte()] ?? violation('Invalid BATCH message type');
  const entries = yield* mapSteps(new Array(body.short()), ENTRY_WORK, () => ({
    source: readSource(body, body.byte() === 1),
    values: body.list(() => body.value()),
  }));
  const parameters = readParameters(body, version);
  const request = node.request({}, session, parameters, []);
  if (trace !== undefined) request.trace = trace;
  request.onForward = onForward;
  const keyspace = parameters.keyspace ?? session.keyspace;
  const statements = [];
  const counter = new StepCounter(WORK_PER_TURN);
  for (const { source, values } of entries) {
    if (counter.isDue()) yield;
    counter.add(WORK_PER_CHARACTER * source.length);
    const plan = yield* planOf(node, source, keyspace);
    const { variables, mutations } = plan;
    if (mutations === undefined)
      refuse('Invalid statement in batch: only UPDATE, INSERT and DELETE statements are allowed.');
    const bound = yield* bindValues(variables, { values });
    statements.push({ plan, values: bound, bind: () => mutations({ ...request, values: bound }) });
  }
  const binds = statements.map(({ bind }) => bind);
  attempt.consistency = request.options.consistency;
  attempt.writeType = 'UNLOGGED_BATCH';
  return {
    request,
    statements,
    ids: entries.map(({ source }) => source).filter((source) => typeof source !== 'string'),
    length,
    isLoggedBatch: type === 'logged',
    run: () => runBatch(request, type, binds),
    write: (out, result) => writeResult(out, result, version),
  };
}

/** The id of a prepared statement, or the text of another. */
function readSource(body: Reader, isPrepared: boolean): Buffer | string {
  return isPrepared ? body.raw(body.short()) : readStatement(body);
}

export function responseOf(
  { request, statements, write }: BoundMessage,
  running: Promise<Result>,
): Promise<Response> {
  const plans = statements.map(({ plan }) => plan);
  const unlist = listAsRunning(request, plans);
  return running.then(
    (result): Response => {
      unlist?.();
      noteIfSlow(request, plans, result);
      return { opcode: OPCODES.result, charge: request.charge, write: (out) => write(out, result) };
    },
    (error: unknown) => {
      unlist?.();
      noteIfSlow(request, plans, undefined, error);
      if (!request.steps.hasEffect || error instanceof CqlError || error instanceof DatabaseError)
        throw error;
      // Report a timeout: the request may have written, and drivers would repeat it after a server error.
      request.node.context.onFault(error);
      throw new PartialWriteError(new CqlError('server', 'Internal server error'));
    },
  );
}
