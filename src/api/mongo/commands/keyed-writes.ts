/**
 * A *keyed write* is an `update`, `delete` or `findAndModify` whose only statement names one document. The
 * engine may send it to the process that has the document, so that the document need not travel.
 *
 * Only the statement runs there. The client's node does all that surrounds it, as for any other write: it
 * checks rights, keeps the session, waits for the write concern, and counts and profiles the command.
 */

import { assert } from '../../../base/index.ts';
import type { HybridTime } from '../../../causality/index.ts';
import { decodeError, encodeError, type PartitionScope, type WireError } from '../../../engine/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import { type Doc, decodeDocument, encodeDocument, isDoc, MongoError, RawDocument } from '../bson/index.ts';
import type { Collection } from '../catalog/collection.ts';
import { toMongoError } from '../error-reply.ts';
import { Fields } from '../fields.ts';
import { type Command, type Commands, Operation, type Services, type WritePosition } from '../operation.ts';
import { admitAsWhole } from '../patient-operation.ts';
import { queryOf } from '../query/query.ts';
import { readCommandInTurns } from '../wire/command-reader.ts';
import { unlessInvalid } from '../write/batch.ts';
import { WRITE_COMMANDS } from './writes.ts';

interface SentWrite extends Pick<Operation, 'retry' | 'decided'> {
  readonly kind: 'write';
  /** Names the write in a `kill`. */
  readonly id: number;
  readonly payload: Buffer;
  /** Of the collection's definition, by which the sender has checked the command. */
  readonly etag: string;
  /** The sender's cluster time. The write follows it. */
  readonly time: HybridTime;
  readonly elapsedMs: number;
  /** Whether another region has forwarded the command. */
  readonly isForwarded: boolean;
  /** For `$$USER_ROLES`: the client's user, and the revision of the account that has its roles. */
  readonly user: { readonly id: string; readonly revision: number } | undefined;
}

export type KeyedMessage = SentWrite | { readonly kind: 'kill'; readonly id: number };

type Outcome =
  /** `value` is that of `findAndModify`, which the sender need not decode. */
  | { readonly reply: Buffer; readonly value: Uint8Array | undefined }
  | { readonly error: WireError }
  | { readonly code: number; readonly message: string; readonly details: Buffer | undefined };

interface Answer extends Pick<Operation, 'charge'> {
  readonly outcome: Outcome;
  readonly computed: number;
  readonly written: readonly Pick<WritePosition, 'head' | 'time'>[];
  readonly time: HybridTime;
}

interface KeyedWrite {
  readonly collection: Collection;
  readonly place: PartitionScope;
  readonly statement: Doc;
  /** The statement's member that has the filter. */
  readonly field: 'q' | 'query';
}

/** The key of the whole reply in `Operation.completed`. No statement has this position. */
const WHOLE = -1;

/** The commands of `WRITE_COMMANDS`, whose keyed writes may travel. */
export const TRAVELLING_COMMANDS: Commands = Object.fromEntries(
  Object.entries(WRITE_COMMANDS).map(([name, command]) => [
    name,
    name === 'insert' ? command : { ...command, run: (operation) => run(operation, command) },
  ]),
);

function run(operation: Operation, command: Command): Doc | Promise<Doc> {
  const earlier = operation.completed?.get(WHOLE);
  if (earlier instanceof Map) return earlier;
  const { forwarder, runtime } = operation.services;
  let write: KeyedWrite | undefined;
  let id = 0;
  const placeOf = (): PartitionScope | undefined => {
    write ??= keyedWriteOf(operation);
    return write?.place;
  };
  const taken = forwarder?.offer<Answer>('mongo', placeOf, () => {
    id = runtime.random();
    return write && messageOf(operation, write, id);
  });
  if (taken === undefined || write === undefined) return command.run(operation);
  const { place } = write;
  return untilAnswered(operation, place, id, taken).then((answer) =>
    answer === undefined ? command.run(operation) : adopt(operation, place, answer),
  );
}

function keyedWriteOf(operation: Operation): KeyedWrite | undefined {
  const { services, name, body, payload, transaction, completed } = operation;
  // Both processes would have to evaluate `let`.
  if (payload === undefined || transaction !== undefined || completed?.size || body.has('let'))
    return undefined;
  const isBatch = name === 'update' || name === 'delete';
  const statements = isBatch ? body.get(`${name}s`) : [body];
  const statement = Array.isArray(statements) && statements.length === 1 ? statements[0] : undefined;
  if (!isDoc(statement)) return undefined;
  const field = isBatch ? 'q' : 'query';
  const filter = statement.get(field);
  if (!isDoc(filter) || !filter.has('_id')) return undefined;
  const collection = unlessInvalid(() => services.catalog.find(operation.namespace));
  if (collection === undefined) return undefined;
  const { path, shardKey } = collection;
  const partitionKey = collection.partitionKeyFor(shardKey && filter.get(shardKey));
  return partitionKey && { collection, place: { path, partitionKey }, statement, field };
}

/** Undefined if the statement does not find its document by the key after all. */
function messageOf(
  operation: Operation,
  { collection, statement, field }: KeyedWrite,
  id: number,
): SentWrite | undefined {
  const { services, name, client, payload, retry, decided } = operation;
  const { userId } = client;
  assert(payload !== undefined, 'a keyed write has come from the wire');
  // The query also tells the profiler and `$indexStats` how the statement finds its document.
  const query = unlessInvalid(() => queryOf(operation, field, new Fields(name, statement)));
  if (query?.plan?.key === undefined) return undefined;
  return {
    kind: 'write',
    id,
    payload,
    etag: collection.record.etag,
    retry,
    decided,
    time: services.clock.now,
    elapsedMs: services.runtime.monotonicMs() - operation.arrivedMs,
    isForwarded: client.region !== undefined,
    user: userId === undefined ? undefined : { id: userId, revision: services.engine.account.revision },
  };
}

/** Passes a `killOp` on. Only the answer tells whether the killed write has taken effect. */
function untilAnswered(
  { services, interruption }: Operation,
  place: PartitionScope,
  id: number,
  taken: Promise<Answer | undefined>,
): Promise<Answer | undefined> {
  const killOf = (): KeyedMessage | undefined =>
    interruption.isRequested ? { kind: 'kill', id } : undefined;
  return interruption.race(taken).catch(() => {
    services.forwarder
      ?.offer('mongo', () => place, killOf)
      ?.catch((error: unknown) => toMongoError(error, services));
    return taken;
  });
}

/** Leaves the operation as the statement would have left it here. */
function adopt(operation: Operation, place: PartitionScope, answer: Answer): Doc {
  const { outcome, written, charge, computed, time } = answer;
  for (const one of written) operation.recordWrite(place, { charge: 0, lastTime: one.time, ...one.head });
  operation.charge += charge;
  operation.work.computed += computed;
  operation.services.clock.observe(time);
  if ('error' in outcome) throw decodeError(outcome.error);
  if ('code' in outcome)
    throw new MongoError(outcome.code, outcome.message, outcome.details && decodeDocument(outcome.details));
  const reply = decodeDocument(outcome.reply);
  // The session keeps the reply, and a view would keep the whole frame of the answer.
  if (outcome.value !== undefined) reply.set('value', new RawDocument(Buffer.from(outcome.value)));
  if (!reply.has('writeErrors')) operation.completed?.set(WHOLE, reply);
  return reply;
}

/** Runs the keyed writes that other processes send. */
export class KeyedWrites {
  readonly #services: Services;
  readonly #forOtherRegions: Services;
  readonly #running = new Map<number, Operation>();

  constructor(services: Services, forOtherRegions: Services) {
    this.#services = services;
    this.#forOtherRegions = forOtherRegions;
  }

  /** Undefined if the collection or the roles may differ in this process. The sender then runs the write. */
  async answer(message: KeyedMessage): Promise<Answer | undefined> {
    if (message.kind === 'kill') return void this.#running.get(message.id)?.interruption.request();
    const { id, payload, etag, retry, decided, time, elapsedMs, isForwarded, user } = message;
    const services = isForwarded ? this.#forOtherRegions : this.#services;
    const reading = readCommandInTurns({ payload, isLegacy: false }, services);
    const operation = new Operation(
      services,
      { id: 0, host: '', peer: '', userId: user?.id },
      reading instanceof Promise ? await reading : reading,
    );
    if (services.catalog.findAny(operation.namespace)?.record.etag !== etag) return undefined;
    if (user !== undefined && user.revision !== services.engine.account.revision) return undefined;
    services.clock.observe(time);
    operation.retry = retry;
    operation.decided = decided;
    operation.restartTimeout(operation.arrivedMs - elapsedMs);
    admitAsWhole(operation);
    this.#running.set(id, operation);
    let outcome: Outcome;
    try {
      outcome = outcomeOfReply(await (WRITE_COMMANDS[operation.name] as Command).run(operation));
    } catch (error) {
      outcome = outcomeOfError(error);
    } finally {
      this.#running.delete(id);
    }
    return {
      outcome,
      charge: operation.charge,
      computed: operation.work.computed,
      written: [...operation.written.values()].map((one) => ({ head: one.head, time: one.time })),
      time: services.clock.now,
    };
  }
}

function outcomeOfReply(reply: Doc): Outcome {
  const found = reply.get('value');
  const value = found instanceof RawDocument ? found.bytes : isDoc(found) ? encodeDocument(found) : undefined;
  return { reply: encodeDocument(value === undefined ? reply : reply.set('value', null)), value };
}

/** Rethrows an unexpected error. */
function outcomeOfError(error: unknown): Outcome {
  if (error instanceof DatabaseError) return { error: encodeError(error) };
  if (!(error instanceof MongoError)) throw error;
  const { code, message, details } = error;
  return { code, message, details: details && encodeDocument(details) };
}
