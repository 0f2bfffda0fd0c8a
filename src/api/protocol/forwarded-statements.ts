/** Runs a statement of `POST /_statements` that writes in the region that decides it. */
import { clusterVersionOf } from '../../account/index.ts';
import { decodeError, encodeError, type Served, type Subject, type WireError } from '../../engine/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import {
  type Api,
  type ApiContext,
  type ApiName,
  type Statement,
  StatementError,
  type StatementResult,
} from './protocol.ts';
import { PartialWriteError } from './request-steps.ts';

export interface ForwardedStatement {
  readonly api: ApiName;
  readonly statement: Statement;
  readonly subject: Subject;
}

type Answer = StatementResult | Pick<StatementError, 'message' | 'position'> | { readonly error: WireError };

/** A statement can write a thousand rows, which take longer to replicate than one operation's. */
const TIMEOUT_MS = 60_000;
/** The cluster version whose nodes run typed statements of Gremlin and Cassandra. */
const TYPED_VERSION = 4;

/** Undefined if the statement runs in this region. */
export async function forwardStatement(
  { forwarder, engine }: Pick<ApiContext, 'forwarder' | 'engine'>,
  message: ForwardedStatement,
): Promise<StatementResult | undefined> {
  const { statement, subject } = message;
  if (statement.isReadOnly === true || forwarder?.isNeeded(subject) !== true) return undefined;
  // A node of version 3 would write, but ignore the types and bindings, and answer in another form.
  const isNewForm =
    message.api !== 'mongo' && (statement.isTyped === true || statement.bindings !== undefined);
  if (isNewForm && clusterVersionOf(engine.account) < TYPED_VERSION)
    throw new DatabaseError(
      'Conflict',
      'Another region decides this write. Repeat it there, or once all nodes of the cluster are upgraded.',
    );
  const answer = await forwarder.send<Answer>('statement', subject, message, { timeoutMs: TIMEOUT_MS });
  if (answer !== undefined && 'message' in answer) throw new StatementError(answer.message, answer.position);
  if (answer !== undefined && 'error' in answer) throw decodeError(answer.error);
  return answer;
}

export async function serveStatement(api: Api, { statement, subject }: ForwardedStatement): Promise<Served> {
  const answer = await api.runStatement(statement).catch((error: unknown): Answer => {
    if (error instanceof StatementError) return { message: error.message, position: error.position };
    if (!(error instanceof DatabaseError)) throw error;
    // This region's role is no reason for the client to avoid its own.
    const isOfRole = error.code === 'WriteForbidden' || error.code === 'RegionGone';
    return { error: encodeError(isOfRole ? new PartialWriteError(error) : error) };
  });
  return { answer, places: [subject, ...(subject.others ?? [])] };
}
