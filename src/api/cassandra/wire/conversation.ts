/** The messages of one connection: handshake, authentication, statements and events. */

import { type Steps, sameSecret } from '../../../base/index.ts';
import type { Cancel } from '../../../runtime/index.ts';
import { imitatesAzure } from '../../protocol/index.ts';
import type { CqlNode } from '../cql-node.ts';
import { CqlError } from '../errors.ts';
import { releaseOf } from '../release.ts';
import type { Request, Session } from '../request.ts';
import type { SchemaChange, SchemaOutline } from '../schema/catalog.ts';
import { type BoundStatement, faultTargetOf } from '../statement-subject.ts';
import type { Reader, Writer } from '../types/bytes.ts';
import { counted } from './counted-message.ts';
import { runInItsRegion } from './forwarded-messages.ts';
import {
  type BoundMessage,
  bindMessage,
  type Message,
  OPCODES,
  type Response,
  responseOf,
} from './messages.ts';
import { readPreparedKeyspace, readStatement, violation } from './requests.ts';
import { type Attempt, writePrepared } from './responses.ts';

/** Every driver sends its user name on every connection, so this option needs no support from a driver. */
const REGIONS_SUFFIX = '+regions';
const EVENT_TYPES = ['TOPOLOGY_CHANGE', 'STATUS_CHANGE', 'SCHEMA_CHANGE'];

function supported(isStrict: boolean): Response {
  const { cqlVersion, protocolVersion } = releaseOf(isStrict);
  const options = Object.entries({
    CQL_VERSION: [cqlVersion],
    COMPRESSION: ['lz4'],
    PROTOCOL_VERSIONS: [3, 4, 5].filter((one) => one <= protocolVersion).map((one) => `${one}/v${one}`),
  });
  const write = (out: Writer) => {
    out.short(options.length);
    for (const [name, values] of options) {
      out.string(name).short(values.length);
      for (const value of values) out.string(value);
    }
  };
  return { opcode: OPCODES.supported, write };
}

/**
 * The error on a connection that is about to close. Cassandra also sends `overloaded` while it shuts down.
 */
const ending = () => new CqlError('overloaded', 'The region no longer serves this connection');

export interface SavedConversation {
  readonly isStarted: boolean;
  readonly isCompressed: boolean;
  readonly key: string | undefined;
  readonly session: Pick<Session, 'keyspace' | 'isReadOnly' | 'driverName' | 'asksForRegions'>;
  /** The schema that the client knows of, if it has registered for its changes. */
  readonly schema: SchemaOutline | undefined;
}

export class Conversation {
  readonly #node: CqlNode;
  readonly #session: Session;
  readonly #sendEvent: (event: Response) => void;
  /** The key that STARTUP gives the client, who is then asked for no password. */
  trustedKey: string | undefined;
  #isStarted = false;
  #key: string | undefined;
  #unsubscribe: Cancel | undefined;
  /**
   * Set when the region is about to close the connection. Only the requests of a driver's set-up still
   * succeed.
   */
  isEnding = false;
  /** Whether STARTUP chose LZ4. */
  isCompressed = false;

  constructor(node: CqlNode, session: Session, sendEvent: (event: Response) => void) {
    this.#node = node;
    this.#session = session;
    this.#sendEvent = sendEvent;
  }

  get isStarted(): boolean {
    return this.#isStarted;
  }

  get isAuthenticated(): boolean {
    return this.#key !== undefined;
  }

  close(): void {
    this.#session.isClosed = true;
    this.#unsubscribe?.();
  }

  save(): SavedConversation {
    const { keyspace, isReadOnly, driverName, asksForRegions = false } = this.#session;
    return {
      isStarted: this.#isStarted,
      isCompressed: this.isCompressed,
      key: this.#key,
      session: { keyspace, isReadOnly, driverName, asksForRegions },
      schema: this.#unsubscribe && this.#node.catalog.outline,
    };
  }

  restore({ isStarted, isCompressed, key, session, schema }: SavedConversation): void {
    this.#isStarted = isStarted;
    this.isCompressed = isCompressed;
    this.#key = key;
    Object.assign(this.#session, session);
    if (schema === undefined) return;
    for (const change of this.#node.catalog.changesSince(schema)) this.#announce(change);
    this.#unsubscribe = this.#node.subscribe(this.#announce);
  }

  readonly #announce = (change: SchemaChange): void => {
    const write = (out: Writer) => {
      for (const part of ['SCHEMA_CHANGE', ...change]) out.string(part);
    };
    this.#sendEvent({ opcode: OPCODES.event, write });
  };

  respond(message: Message): Response | Promise<Response> {
    const { opcode, body } = message;
    if (opcode === OPCODES.options) return supported(imitatesAzure(this.#node.context));
    if (!this.#isStarted)
      return opcode === OPCODES.startup
        ? this.#start(body)
        : violation('Unexpected message, expecting STARTUP or OPTIONS');
    if (!this.isAuthenticated)
      return opcode === OPCODES.authResponse
        ? this.#authenticate(body)
        : violation('Unexpected message, expecting AUTH_RESPONSE');
    if (!this.#node.context.keys().some(({ key }) => key === this.#key))
      throw new CqlError('unauthorized', 'The key of this connection is no longer valid');
    if (this.isEnding && opcode !== OPCODES.query && opcode !== OPCODES.register) throw ending();
    switch (opcode) {
      case OPCODES.query:
      case OPCODES.execute:
      case OPCODES.batch:
        return this.#execute(message);
      case OPCODES.prepare:
        return this.#node.inTurns(this.#prepare(message));
      case OPCODES.register:
        return this.#register(body);
      default:
        return violation(`Unexpected opcode ${opcode}`);
    }
  }

  #start(body: Reader): Response {
    const options = new Map(body.list(() => [body.string(), body.string()] as const));
    if (!options.has('CQL_VERSION')) violation('Missing value CQL_VERSION in STARTUP message');
    const compression = options.get('COMPRESSION')?.toLowerCase() ?? '';
    if (compression !== '' && compression !== 'lz4')
      violation(`Unknown compression algorithm: ${compression}`);
    this.isCompressed = compression !== '';
    this.#session.driverName = options.get('DRIVER_NAME');
    this.#isStarted = true;
    this.#key = this.trustedKey;
    if (this.isAuthenticated) return { opcode: OPCODES.ready };
    return {
      opcode: OPCODES.authenticate,
      write: (out) => out.string('org.apache.cassandra.auth.PasswordAuthenticator'),
    };
  }

  #authenticate(body: Reader): Response {
    const [, user = '', password = ''] = body.value()?.toString().split('\0') ?? [];
    const { engine, keys } = this.#node.context;
    const match = keys().find(({ key }) => sameSecret(password, key));
    const asksForRegions = user === engine.account.id + REGIONS_SUFFIX;
    if (match === undefined || (user !== engine.account.id && !asksForRegions))
      throw new CqlError('credentials', `Provided username ${user} and/or password are incorrect`);
    this.#key = match.key;
    this.#session.asksForRegions = asksForRegions;
    this.#session.isReadOnly = match.isReadOnly;
    return { opcode: OPCODES.authSuccess, write: (out) => out.int(-1) };
  }

  *#prepare({ version, body }: Message): Steps<Response> {
    const text = readStatement(body);
    const keyspace = readPreparedKeyspace(body, version) ?? this.#session.keyspace;
    const { id, plan } = yield* this.#node.prepare(text, keyspace);
    return { opcode: OPCODES.result, write: (out) => writePrepared(out, id, plan, version) };
  }

  #register(body: Reader): Response {
    const types = body.list(() => body.string());
    for (const type of types) if (!EVENT_TYPES.includes(type)) violation(`Invalid event type '${type}'`);
    if (types.includes('SCHEMA_CHANGE')) this.#unsubscribe ??= this.#node.subscribe(this.#announce);
    return { opcode: OPCODES.ready };
  }

  #execute(message: Message): Promise<Response> {
    const bound = bindMessage(this.#node, this.#session, message);
    return bound instanceof Promise
      ? bound.then((long) => this.#run(message, long))
      : this.#run(message, bound);
  }

  #run(message: Message, bound: BoundMessage): Promise<Response> {
    const { request, statements } = bound;
    if (this.isEnding && !statements[0]?.plan.readsTopology) throw ending();
    const run = () => runInItsRegion(this.#node, message, bound);
    if (!this.#node.context.faults?.isActive) return counted(message, bound, run);
    const fail = (error: unknown) => responseOf(bound, Promise.reject(error));
    return counted(message, bound, () => strike(request, statements, message.attempt).then(run, fail));
  }
}

/** Lets an injected fault strike the request. */
async function strike(
  request: Request,
  statements: readonly BoundStatement[],
  attempt: Attempt,
): Promise<void> {
  const { context } = request.node;
  const target = faultTargetOf(request, statements, attempt.writeType === 'UNLOGGED_BATCH');
  const loseReply = (): void => {
    attempt.isReplyLost = true;
  };
  if (target !== undefined) await context.faults?.strike(context, { ...target, loseReply });
}
