/**
 * Runs a write to a table with a home, or a lightweight transaction, in the region that decides it. There, a
 * write of one partition may travel on to the process that has its rows.
 */
import { isHomeMoved, type Served, type Subject } from '../../../engine/index.ts';
import { sleep } from '../../../runtime/index.ts';
import type { CqlNode, PreparedSource } from '../cql-node.ts';
import type { PartitionName, Session } from '../request.ts';
import { quorumSizeOf } from '../rows/consistency.ts';
import { subjectOf, writtenPlaceOf } from '../statement-subject.ts';
import { Reader, Writer } from '../types/bytes.ts';
import { endingOf } from './counted-message.ts';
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

interface Answer extends Pick<Response, 'opcode' | 'charge' | 'ending'> {
  readonly body: Buffer;
}

export interface PartitionWrite {
  readonly message: ForwardedMessage;
  readonly schemaVersion: string;
  /** Of the sender's clock. The write counts on from it, so that it keeps its place among its client's. */
  readonly tick: number;
  /** Whether another region has forwarded the message. */
  readonly isForwarded: boolean;
}

interface WriteAnswer {
  readonly answer: Answer;
  readonly lastTick: number;
  /** The stored key of the partition. After `uuid()`, it differs from the one that the sender has found. */
  readonly key: string | undefined;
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
      : runInRegion(node, message, bound);
  if (!bound.isLoggedBatch) return responding;
  // A commit across shards cannot follow a move of the home by itself. It has then written nothing.
  return responding.catch(async (error: unknown) => {
    if (!isHomeMoved(error) || repeats === REPEATS_MAX) throw error;
    await sleep(runtime, REPEAT_MS);
    const again = { ...message, body: new Reader(message.body.last(bound.length)) };
    return runInItsRegion(node, again, await bindMessage(node, bound.request.session, again), repeats + 1);
  });
}

function messageOf(node: CqlNode, message: Message, bound: BoundMessage): ForwardedMessage {
  const { opcode, version, trace, body } = message;
  const { keyspace, isReadOnly } = bound.request.session;
  const ids = new Set(bound.ids.map((id) => id.toString('latin1')));
  return {
    opcode,
    version,
    trace,
    body: body.last(bound.length),
    session: { keyspace, isReadOnly },
    prepared: [...ids].flatMap((id) => node.sourceOf(id) ?? []),
  };
}

function responseFrom(answer: Answer): Response {
  return { write: (out) => out.raw(answer.body), ...answer };
}

async function forward(
  node: CqlNode,
  message: Message,
  bound: BoundMessage,
  subject: Subject,
): Promise<Response> {
  const sent = messageOf(node, message, bound);
  message.onForward?.();
  let answer: Answer | undefined;
  try {
    answer = await node.context.forwarder?.send<Answer>('cassandra', subject, sent);
  } catch (error) {
    return responseOf(bound, Promise.reject(error));
  }
  return answer === undefined ? runInRegion(node, message, bound) : responseFrom(answer);
}

function runHere(bound: BoundMessage): Promise<Response> {
  return responseOf(bound, bound.run());
}

/** Lets the engine send a write of one partition to the process that has its rows. */
function runInRegion(
  node: CqlNode,
  message: Message,
  bound: BoundMessage,
  isForwarded = false,
): Promise<Response> {
  const { forwarder } = node.context;
  const { request, statements } = bound;
  const writeOf = (): PartitionWrite => {
    if (quorumSizeOf(request) > 1) message.onForward?.();
    const schemaVersion = node.catalog.version;
    return { message: messageOf(node, message, bound), schemaVersion, tick: node.tick(), isForwarded };
  };
  const taken = forwarder?.offer<WriteAnswer>(
    'cassandra',
    () => writtenPlaceOf(request, statements),
    writeOf,
  );
  if (taken === undefined) return runHere(bound);
  return taken.then(
    (answered) => {
      if (answered === undefined) return runHere(bound);
      const [{ answer, lastTick, key }, table] = [answered, statements[0]?.plan.table];
      node.noteTick(lastTick);
      if (table !== undefined && key !== undefined) request.partitions = [{ table, key: { _pk: key } }];
      return responseFrom(answer);
    },
    (error: unknown) => responseOf(bound, Promise.reject(error)),
  );
}

/** The deciding region's side. */
export async function serveForwarded(node: CqlNode, sent: ForwardedMessage): Promise<Served> {
  const { answer, partitions } = await answerOf(node, sent, (...all) => runInRegion(node, ...all, true));
  return {
    answer,
    places: partitions.map(({ table, key }) => ({ path: table.path, partitionKey: [key._pk] })),
  };
}

/** Undefined if this process has another schema. The sender then runs the write. */
export async function servePartitionWrite(
  node: CqlNode,
  { message, schemaVersion, tick }: PartitionWrite,
): Promise<WriteAnswer | undefined> {
  if (node.catalog.version !== schemaVersion) return undefined;
  let nextTick = tick;
  const { answer, partitions } = await answerOf(node, message, (_, bound) => {
    bound.request.clock = { tick: () => nextTick++ };
    return runHere(bound);
  });
  return { answer, lastTick: nextTick - 1, key: partitions[0]?.key._pk };
}

async function answerOf(
  node: CqlNode,
  { opcode, version, trace, prepared, body, session: given }: ForwardedMessage,
  run: (message: Message, bound: BoundMessage) => Promise<Response>,
): Promise<{ readonly answer: Answer; readonly partitions: readonly PartitionName[] }> {
  const session = { host: '', port: 0, isGlobal: false, isClosed: false, ...given };
  const attempt: Attempt = { consistency: undefined, writeType: undefined };
  const message = { opcode, version, trace, attempt, body: new Reader(body) };
  let bound: BoundMessage | undefined;
  let response: Response;
  try {
    for (const { id, text, keyspace } of prepared)
      if (node.sourceOf(id) === undefined) await node.inTurns(node.prepare(text, keyspace));
    bound = await bindMessage(node, session, message);
    response = await run(message, bound);
  } catch (error) {
    if (isHomeMoved(error)) throw error;
    const failure = toCqlError(error, attempt, node.context);
    response = {
      opcode: OPCODES.error,
      ending: endingOf(error),
      write: (out) => writeError(out, failure, attempt),
    };
  }
  const { write, ...head } = response;
  const out = new Writer();
  write?.(out);
  return { answer: { body: out.finish(), ...head }, partitions: bound?.request.partitions ?? [] };
}
