/** The messages of one connection: handshake, authentication, statements and events. */

import { sameSecret } from '../../../base/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import type { Cancel } from '../../../runtime/index.ts';
import { imitatesAzure, PartialWriteError } from '../../protocol/index.ts';
import type { CqlNode } from '../cql-node.ts';
import { CqlError, refuse } from '../errors.ts';
import { type Plan, runBatch } from '../plan/plan.ts';
import { releaseOf } from '../release.ts';
import type { Request, Result, Session } from '../request.ts';
import { noteIfSlow } from '../slow-report.ts';
import { type BoundStatement, faultTargetOf } from '../statement-subject.ts';
import type { Reader, Writer } from '../types/bytes.ts';
import {
  bindValues,
  type Parameters,
  readParameters,
  readPreparedKeyspace,
  readStatement,
  violation,
} from './requests.ts';
import { type Attempt, writePrepared, writeResult } from './responses.ts';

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
  write?(out: Writer): void;
}

export interface Message {
  readonly opcode: number;
  readonly version: number;
  readonly body: Reader;
  /** What an error response needs to know about the request. It is filled in as the body is decoded. */
  readonly attempt: Attempt;
  readonly trace?: Request['trace'];
}

/** Every driver sends its user name on every connection, so this option needs no support from a driver. */
const REGIONS_SUFFIX = '+regions';
const BATCH_TYPES = ['logged', 'unlogged', 'counter'] as const;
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

export class Conversation {
  readonly #node: CqlNode;
  readonly #session: Session;
  readonly #sendEvent: (event: Response) => void;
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

  respond(message: Message): Response | Promise<Response> {
    const { opcode, version, body } = message;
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
        return this.#execute(message);
      case OPCODES.prepare: {
        const text = readStatement(body);
        const { id, plan } = this.#node.prepare(
          text,
          readPreparedKeyspace(body, version) ?? this.#session.keyspace,
        );
        return { opcode: OPCODES.result, write: (out) => writePrepared(out, id, plan, version) };
      }
      case OPCODES.batch:
        return this.#batch(message);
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

  #register(body: Reader): Response {
    const types = body.list(() => body.string());
    for (const type of types) if (!EVENT_TYPES.includes(type)) violation(`Invalid event type '${type}'`);
    if (types.includes('SCHEMA_CHANGE'))
      this.#unsubscribe ??= this.#node.subscribe((change) => {
        const write = (out: Writer) => {
          for (const part of ['SCHEMA_CHANGE', ...change]) out.string(part);
        };
        this.#sendEvent({ opcode: OPCODES.event, write });
      });
    return { opcode: OPCODES.ready };
  }

  #planOf(source: Buffer | string, { keyspace = this.#session.keyspace }: Parameters): Plan {
    return typeof source === 'string' ? this.#node.compile(source, keyspace) : this.#node.planOf(source);
  }

  #execute({ opcode, version, body, attempt, trace }: Message): Promise<Response> {
    const isPrepared = opcode === OPCODES.execute;
    const source = readSource(body, isPrepared);
    const metadataId = isPrepared && version >= 5 ? body.raw(body.short()) : undefined;
    const parameters = readParameters(body, version);
    const plan = this.#planOf(source, parameters);
    if (this.isEnding && !plan.readsTopology) throw ending();
    attempt.consistency = parameters.consistency;
    attempt.writeType = plan.isRead ? undefined : 'SIMPLE';
    const request = this.#node.request(
      plan,
      this.#session,
      parameters,
      bindValues(plan.variables, parameters),
    );
    if (trace !== undefined) request.trace = trace;
    // Only results with fixed columns can skip their metadata. Those of a conditional write depend on its
    // outcome.
    const known = metadataId &&
      plan.columns && { id: metadataId, isSkipped: parameters.skipsMetadata === true };
    const running = request.node.context.faults?.isActive
      ? strike(request, [{ plan, values: request.values }], attempt).then(() => plan.run(request))
      : plan.run(request);
    return resultOf(request, [plan], running, (out, result) => writeResult(out, result, version, known));
  }

  #batch({ version, body, attempt, trace }: Message): Promise<Response> {
    const type = BATCH_TYPES[body.byte()] ?? violation('Invalid BATCH message type');
    const entries = body.list(() => ({
      source: readSource(body, body.byte() === 1),
      values: body.list(() => body.value()),
    }));
    const parameters = readParameters(body, version);
    const statements = entries.map(({ source, values }) => {
      const plan = this.#planOf(source, parameters);
      const { variables, mutations } = plan;
      if (mutations === undefined)
        refuse('Invalid statement in batch: only UPDATE, INSERT and DELETE statements are allowed.');
      return { plan, mutations, values: bindValues(variables, { values }) };
    });
    const request = this.#node.request({}, this.#session, parameters, []);
    if (trace !== undefined) request.trace = trace;
    attempt.consistency = request.options.consistency;
    attempt.writeType = 'UNLOGGED_BATCH';
    const run = () =>
      runBatch(
        request,
        type,
        statements.map(
          ({ mutations, values }) =>
            () =>
              mutations({ ...request, values }),
        ),
      );
    const running = request.node.context.faults?.isActive
      ? strike(request, statements, attempt).then(run)
      : run();
    const plans = statements.map(({ plan }) => plan);
    return resultOf(request, plans, running, (out, result) => writeResult(out, result, version));
  }
}

/** The id of a prepared statement, or the text of another. */
function readSource(body: Reader, isPrepared: boolean): Buffer | string {
  return isPrepared ? body.raw(body.short()) : readStatement(body);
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

function resultOf(
  request: Request,
  plans: readonly Plan[],
  running: Promise<Result>,
  write: (out: Writer, result: Result) => void,
): Promise<Response> {
  return running.then(
    (result): Response => {
      noteIfSlow(request, plans, result);
      return { opcode: OPCODES.result, charge: request.charge, write: (out) => write(out, result) };
    },
    (error: unknown) => {
      noteIfSlow(request, plans, undefined, error);
      if (!request.steps.hasEffect || error instanceof CqlError || error instanceof DatabaseError)
        throw error;
      // Report a timeout: the request may have written, and drivers would repeat it after a server error.
      request.node.context.onFault(error);
      throw new PartialWriteError(new CqlError('server', 'Internal server error'));
    },
  );
}
