/** Runs a write to a table with a home, or a lightweight transaction, in the region that decides it. */
import { isHomeMoved, type Served, type Subject } from '../../../engine/index.ts';
import { sleep } from '../../../runtime/index.ts';
import type { CqlNode, PreparedSource } from '../cql-node.ts';
import type { Session } from '../request.ts';
import { subjectOf } from '../statement-subject.ts';
import { Reader, Writer } from '../types/bytes.ts';
import {
  type BoundMessage,
  bindMessage,
  type Message,
  OPCODES,
  type Response,
  responseOf,
} from './messages.ts';
import { type Attempt, toCqlError, writeError } from './responses.ts';

export interface ForwardedMessage extends Pick<Message, 'opcode' | 'version' | 'trace'> {
  readonly body: Buffer;
  readonly session: Pick<Session, 'keyspace' | 'isReadOnly'>;
  /** The statements that the body names by their ids. */
  readonly prepared: readonly PreparedSource[];
}

interface Answer extends Pick<Response, 'opcode' | 'charge'> {
  readonly body: Buffer;
}

/** For a shard that has learned of a move before this node has. */
const REPEAT_MS = 20;
const REPEATS_MAX = 200;

export function runInItsRegion(
  node: CqlNode,
  message: Message,
  bound: BoundMessage,
  repeats = 0,
): Promise<Response> {
  const { forwarder, runtime } = node.context;
  const subject = forwarder && subjectOf(forwarder, bound.statements, bound.isLoggedBatch);
  const responding =
    subject !== undefined && forwarder?.isNeeded(subject)
      ? forward(node, message, bound, subject)
      : responseOf(bound, bound.run());
  if (!bound.isLoggedBatch) return responding;
  // A commit across shards cannot follow a move of the home by itself. It has then written nothing.
  return responding.catch(async (error: unknown) => {
    if (!isHomeMoved(error) || repeats === REPEATS_MAX) throw error;
    await sleep(runtime, REPEAT_MS);
    const again = { ...message, body: new Reader(message.body.last(bound.length)) };
    return runInItsRegion(node, again, await bindMessage(node, bound.request.session, again), repeats + 1);
  });
}

async function forward(
  node: CqlNode,
  message: Message,
  bound: BoundMessage,
  subject: Subject,
): Promise<Response> {
  const { opcode, version, trace, body, onForward } = message;
  const { keyspace, isReadOnly } = bound.request.session;
  const ids = new Set(bound.ids.map((id) => id.toString('latin1')));
  const sent: ForwardedMessage = {
    opcode,
    version,
    trace,
    body: body.last(bound.length),
    session: { keyspace, isReadOnly },
    prepared: [...ids].flatMap((id) => node.sourceOf(id) ?? []),
  };
  onForward?.();
  const answer = await node.context.forwarder?.send<Answer>('cassandra', subject, sent);
  if (answer === undefined) return responseOf(bound, bound.run());
  return { write: (out) => out.raw(answer.body), ...answer };
}

/** The deciding region's side. */
export async function serveForwarded(node: CqlNode, message: ForwardedMessage): Promise<Served> {
  const { opcode, version, trace, prepared } = message;
  const session = { host: '', port: 0, isGlobal: false, isClosed: false, ...message.session };
  const attempt: Attempt = { consistency: undefined, writeType: undefined };
  let bound: BoundMessage | undefined;
  let response: Response;
  try {
    for (const { id, text, keyspace } of prepared)
      if (node.sourceOf(id) === undefined) await node.inTurns(node.prepare(text, keyspace));
    bound = await bindMessage(node, session, {
      opcode,
      version,
      trace,
      attempt,
      body: new Reader(message.body),
    });
    response = await responseOf(bound, bound.run());
  } catch (error) {
    if (isHomeMoved(error)) throw error;
    const failure = toCqlError(error, attempt, node.context);
    response = { opcode: OPCODES.error, write: (out) => writeError(out, failure, attempt) };
  }
  const { write, ...head } = response;
  const out = new Writer();
  write?.(out);
  const places = bound?.request.partitions?.map(({ table, key }) => ({
    path: table.path,
    partitionKey: [key._pk],
  }));
  return { answer: { body: out.finish(), ...head } satisfies Answer, places: places ?? [] };
}
