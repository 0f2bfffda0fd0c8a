/** One WebSocket connection: framing, SASL authentication and concurrent requests. */

import { isWriteRegion } from '../../../account/index.ts';
import { sameSecret } from '../../../base/index.ts';
import type { ContainerPath } from '../../../engine/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import type { Connection, ConnectionHandler } from '../../../runtime/index.ts';
import type { ApiContext } from '../../protocol/index.ts';
import { refusesStrictly } from '../../protocol/index.ts';
import { fail } from '../errors.ts';
import { Traversal } from '../language/syntax.ts';
import { ValueMap } from '../language/values.ts';
import { LIMITS } from '../limits.ts';
import type { Execution, Grant, Query } from '../traversal/execution.ts';
import { decodeBinary, decodeBinaryHead } from './binary-reader.ts';
import { encodeBinary } from './binary-writer.ts';
import { type Format, plain, Request } from './format.ts';
import { decodeGraphson, decodeGraphsonHead } from './graphson-reader.ts';
import { encodeGraphson } from './graphson-writer.ts';
import { hasJavaClasses } from './java-classes.ts';
import { Reply } from './reply.ts';

/**
 * Like Gremlin Server, a session answers a binary message with a binary one, because some Java serializers
 * read nothing else. The exception is `application/json`, which web pages send: they get text.
 */
function graphson(version: 1 | 2 | 3, framing: 'text' | 'binary'): Format {
  return {
    decodeHead: decodeGraphsonHead,
    decode: decodeGraphson,
    encode(response) {
      const text = encodeGraphson(response, version);
      return framing === 'text' ? text : Buffer.from(text);
    },
  };
}

/** The estimated heap cost of a request that waits for authentication, besides its bytes. */
const WAITING_REQUEST_BYTES = 500;
const TEXT_FORMAT = graphson(2, 'text');
const SERVICE_FORMAT = graphson(2, 'binary');
const JAVA_FORMAT = graphson(1, 'binary');
const GRAPHSON_3_FORMAT = graphson(3, 'binary');
const BINARY_FORMAT: Format = { decodeHead: decodeBinaryHead, decode: decodeBinary, encode: encodeBinary };
const FORMATS = new Map<string, Format>([
  ['application/json', TEXT_FORMAT],
  ['application/vnd.gremlin-v1.0+json', SERVICE_FORMAT],
  ['application/vnd.gremlin-v2.0+json', SERVICE_FORMAT],
  ['application/vnd.gremlin-v3.0+json', GRAPHSON_3_FORMAT],
  ['application/vnd.gremlin-v3.0+json;types=false', SERVICE_FORMAT],
  ['application/vnd.graphbinary-v1.0', BINARY_FORMAT],
]);

function formatOf(mimeType: string, body: Buffer): Format | undefined {
  const format = FORMATS.get(mimeType) ?? FORMATS.get(mimeType.split(';')[0] ?? '');
  return format === SERVICE_FORMAT && hasJavaClasses(body) ? JAVA_FORMAT : format;
}

interface Waiting {
  readonly reply: Reply;
  /** The body of a request that arrived before sign-in. */
  readonly undecoded?: Buffer;
}

interface Credentials {
  readonly path: ContainerPath;
  readonly key: Buffer;
}

function credentialsOf({ args }: Request): Credentials {
  const sasl = String(args.get('sasl') ?? args.get('SASL'));
  const [, user = '', key = ''] = Buffer.from(sasl, 'base64').toString().split('\0');
  const [, database, container] = /^\/?dbs\/([^/]+)\/colls\/([^/]+)\/?$/.exec(user) ?? [];
  if (!database || !container) fail('unauthorized', 'The user name must be /dbs/DATABASE/colls/GRAPH.');
  return { path: { database, container }, key: Buffer.from(key) };
}

function queryOf({ op, args, references }: Request, context: ApiContext): Query {
  const gremlin = args.get('gremlin');
  if (
    op !== 'eval' &&
    (op !== 'bytecode' || refusesStrictly(context, 'gremlin', 'Bytecode in place of a script'))
  )
    fail('malformed', `Unsupported request operation: '${op}'.`);
  if (op === 'bytecode' && gremlin instanceof Traversal) return { gremlin, references };
  if (typeof gremlin !== 'string')
    fail('malformed', "The argument 'gremlin' is missing or has the wrong type.");
  const bindings = args.get('bindings') ?? new ValueMap();
  if (!(bindings instanceof ValueMap)) fail('malformed', 'The bindings must be a map.');
  for (const [, value] of bindings.entries()) plain(value);
  return { gremlin, bindings, references };
}

export class Session implements ConnectionHandler {
  readonly #context: ApiContext;
  readonly #connection: Connection;
  readonly #createExecution: () => Execution;
  readonly #running = new Set<Execution>();
  /** Requests that wait for authentication, or for a free slot. */
  readonly #waiting: Waiting[] = [];
  #unauthenticatedBytes = 0;
  #credentials: Credentials | undefined;
  #isPaused = false;
  #hasSeenWriteRegion = false;
  /** The region has lost its write role, and refused a write. The connection ends once it is idle. */
  #hasSteppedDown = false;

  constructor(context: ApiContext, connection: Connection, createExecution: () => Execution) {
    this.#context = context;
    this.#connection = connection;
    this.#createExecution = createExecution;
  }

  onData(data: Buffer, isText: boolean): void {
    const reply = new Reply(this.#context, this.#connection, new Request(), TEXT_FORMAT);
    try {
      const body = this.#open(data, isText, reply);
      if (reply.request.op === 'authentication') this.#authenticate(reply, body);
      else if (reply.request.op === 'close') reply.send(204);
      else if (this.#credentials === undefined) this.#challenge(reply, body);
      else this.#waiting.push({ reply });
    } catch (error) {
      reply.fail(error);
    }
    this.#startWaiting();
  }

  onClose(): void {
    this.#waiting.length = 0;
    for (const { budget } of this.#running) budget.isCancelled = true;
  }

  /** Sets the reply's format, and returns the message's body. */
  #open(data: Buffer, isText: boolean, reply: Reply): Buffer {
    const start = isText ? 0 : 1 + (data[0] ?? 0);
    const mimeType = data.toString('latin1', 1, start);
    const body = data.subarray(start);
    const format = isText ? TEXT_FORMAT : formatOf(mimeType, body);
    const isMissingInAzure = format === GRAPHSON_3_FORMAT || format === BINARY_FORMAT;
    const isRefused =
      format === undefined ||
      (isMissingInAzure && refusesStrictly(this.#context, 'gremlin', 'GraphSON 3 or GraphBinary'));
    reply.format = format ?? TEXT_FORMAT;
    if (this.#credentials !== undefined && !isRefused) reply.format.decode(body, reply.request);
    else reply.format.decodeHead(body, reply.request);
    if (format === undefined) fail('malformed', `Unsupported MIME type '${mimeType}'.`);
    if (isRefused)
      fail('malformed', `${format === BINARY_FORMAT ? 'GraphBinary' : 'GraphSON v3'} IO is not supported.`);
    return body;
  }

  /**
   * Queues a request until sign-in. Only the first gets a challenge, whose answer starts or refuses them all.
   */
  #challenge(reply: Reply, body: Buffer): void {
    const bytes = this.#unauthenticatedBytes + body.length + WAITING_REQUEST_BYTES;
    if (bytes > LIMITS.unauthenticatedBytes)
      fail('unauthorized', 'Too many requests wait for authentication.');
    this.#unauthenticatedBytes = bytes;
    if (this.#waiting.length === 0) reply.send(407);
    this.#waiting.push({ reply, undecoded: body });
  }

  #authenticate(reply: Reply, body: Buffer): void {
    if (this.#credentials !== undefined) fail('malformed', 'The connection is already authenticated.');
    if (this.#waiting.length === 0) fail('malformed', 'Authentication must answer a challenge.');
    if (body.length > LIMITS.handshakeBytes) fail('malformed', 'The authentication request is too large.');
    reply.format.decode(body, reply.request);
    this.#unauthenticatedBytes = 0;
    try {
      const credentials = credentialsOf(reply.request);
      this.#authorize(credentials);
      this.#credentials = credentials;
      this.#connection.signIn?.();
    } catch (error) {
      for (const refused of this.#waiting.splice(0)) refused.reply.fail(error);
    }
  }

  /** Runs for every request, so that a rotated key stops working on open connections too. */
  #authorize({ path, key }: Credentials): Grant {
    const valid = this.#context.keys().find((one) => sameSecret(key, one.key));
    if (valid === undefined) fail('unauthorized', 'Invalid credentials provided');
    try {
      this.#context.engine.resources.containerOf(path);
    } catch (error) {
      if (!(error instanceof DatabaseError) || error.kind.status !== 404) throw error;
      throw new DatabaseError(
        'OwnerNotFound',
        `Owner resource does not exist: /dbs/${path.database}/colls/${path.container}`,
      );
    }
    return { path, isReadOnly: valid.isReadOnly };
  }

  #startWaiting(): void {
    if (this.#credentials === undefined) return;
    for (const waiting of this.#waiting.splice(0, LIMITS.requestsPerConnection - this.#running.size))
      void this.#run(waiting, this.#credentials).then(() => this.#startWaiting());
    const isFull = this.#waiting.length > 0;
    if (isFull && !this.#isPaused) this.#connection.pause();
    if (!isFull && this.#isPaused) this.#connection.resume();
    this.#isPaused = isFull;
  }

  async #run({ reply, undecoded }: Waiting, credentials: Credentials): Promise<void> {
    const { request } = reply;
    const execution = this.#createExecution();
    execution.takesFaults = true;
    reply.execution = execution;
    this.#running.add(execution);
    this.#hasSeenWriteRegion ||= this.#isWriteRegion;
    try {
      if (undecoded !== undefined) reply.format.decode(undecoded, request);
      execution.budget.reserveUntilClosed(request.decodedBytes);
      execution.budget.requestTimeout(
        request.args.get('evaluationTimeout') ?? request.args.get('scriptEvaluationTimeout'),
      );
      const results = await execution.start(queryOf(request, this.#context), this.#authorize(credentials));
      await reply.stream(results, execution);
      execution.finish(false);
    } catch (error) {
      reply.fail(error);
      execution.finish(true, error);
      const isRefused = error instanceof DatabaseError && error.code === 'WriteForbidden';
      this.#hasSteppedDown ||= isRefused && this.#hasSeenWriteRegion && !this.#isWriteRegion;
    } finally {
      execution.budget.close();
      this.#running.delete(execution);
    }
    if (execution.isReplyLost) this.#connection.close();
    // The protocol cannot redirect. A client of a cluster's global name finds the new write region by
    // reconnecting.
    if (this.#hasSteppedDown && this.#running.size + this.#waiting.length === 0) this.#connection.close();
  }

  get #isWriteRegion(): boolean {
    const { account, region } = this.#context.engine;
    return isWriteRegion(account, region);
  }
}
