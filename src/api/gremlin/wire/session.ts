/** One WebSocket connection: framing, SASL authentication and concurrent requests. */

import { isWriteRegion } from '../../../account/index.ts';
import { sameSecret } from '../../../base/index.ts';
import type { ContainerPath } from '../../../engine/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import type { EndedRequest } from '../../../monitor/index.ts';
import { type Connection, type ConnectionHandler, waitUntil } from '../../../runtime/index.ts';
import type { ApiContext } from '../../protocol/index.ts';
import { refusesStrictly } from '../../protocol/index.ts';
import { endingOf, fail } from '../errors.ts';
import { LIMITS } from '../limits.ts';
import type { Execution, Grant } from '../traversal/execution.ts';
import { Request } from './format.ts';
import { Reply } from './reply.ts';
import {
  type Answer,
  BINARY_FORMAT,
  type ForwardedTraversal,
  GRAPHSON_3_FORMAT,
  type Message,
  type Outcome,
  prepare,
  TEXT_FORMAT,
  unwrap,
} from './requests.ts';

/** The estimated heap cost of a request that waits for authentication, besides its bytes. */
const WAITING_REQUEST_BYTES = 500;
const SUSPEND_POLL_MS = 5;

interface Waiting {
  readonly reply: Reply;
  readonly message: Message;
  /** The body of a request that arrived before sign-in. */
  readonly undecoded?: Buffer;
}

interface Credentials {
  readonly path: ContainerPath;
  readonly key: string;
}

/** What a connection takes along when it moves to another node. */
interface SavedSession {
  readonly credentials: Credentials | undefined;
  readonly hasSeenWriteRegion: boolean;
  /** The requests that wait for the answer to a challenge, in base64. */
  readonly challenged: readonly { readonly data: string; readonly isText: boolean }[];
}

function credentialsOf({ args }: Request): Credentials {
  const sasl = String(args.get('sasl') ?? args.get('SASL'));
  const [, user = '', key = ''] = Buffer.from(sasl, 'base64').toString().split('\0');
  const [, database, container] = /^\/?dbs\/([^/]+)\/colls\/([^/]+)\/?$/.exec(user) ?? [];
  if (!database || !container) fail('unauthorized', 'The user name must be /dbs/DATABASE/colls/GRAPH.');
  return { path: { database, container }, key };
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
    this.#take({ data, isText }, false);
  }

  #take(message: Message, wasChallenged: boolean): void {
    const reply = new Reply(this.#context, this.#connection, new Request(), TEXT_FORMAT);
    try {
      const body = this.#open(message, reply);
      if (reply.request.op === 'authentication') this.#authenticate(reply, body);
      else if (reply.request.op === 'close') reply.send(204);
      else if (this.#credentials === undefined)
        this.#challenge({ reply, message, undecoded: body }, wasChallenged);
      else this.#waiting.push({ reply, message });
    } catch (error) {
      reply.fail(error);
    }
    this.#startWaiting();
  }

  onClose(): void {
    this.#waiting.length = 0;
    for (const { budget } of this.#running) budget.isCancelled = true;
  }

  isIdle(): boolean {
    return this.#running.size + this.#waiting.length === 0;
  }

  async suspend(): Promise<string> {
    const hasAnswered = () => this.#credentials === undefined || this.isIdle();
    await waitUntil(this.#context.runtime, hasAnswered, { pollMs: SUSPEND_POLL_MS });
    return JSON.stringify({
      credentials: this.#credentials,
      hasSeenWriteRegion: this.#hasSeenWriteRegion,
      challenged: this.#waiting.map(({ message }) => ({ ...message, data: message.data.toString('base64') })),
    } satisfies SavedSession);
  }

  async restore(state: string): Promise<boolean> {
    const { credentials, hasSeenWriteRegion, challenged }: SavedSession = JSON.parse(state);
    this.#credentials = credentials;
    this.#hasSeenWriteRegion = hasSeenWriteRegion;
    for (const { data, isText } of challenged)
      this.#take({ data: Buffer.from(data, 'base64'), isText }, true);
    return true;
  }

  /** Sets the reply's format, and returns the message's body. */
  #open(message: Message, reply: Reply): Buffer {
    const { mimeType, body, format } = unwrap(message);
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
  #challenge(waiting: Required<Waiting>, wasChallenged: boolean): void {
    const bytes = this.#unauthenticatedBytes + waiting.undecoded.length + WAITING_REQUEST_BYTES;
    if (bytes > LIMITS.unauthenticatedBytes)
      fail('unauthorized', 'Too many requests wait for authentication.');
    this.#unauthenticatedBytes = bytes;
    if (this.#waiting.length === 0 && !wasChallenged) waiting.reply.send(407);
    this.#waiting.push(waiting);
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

  async #run({ reply, message, undecoded }: Waiting, credentials: Credentials): Promise<void> {
    const { request } = reply;
    const execution = this.#createExecution();
    execution.takesFaults = true;
    reply.execution = execution;
    this.#running.add(execution);
    this.#hasSeenWriteRegion ||= this.#isWriteRegion;
    const arrivalMs = this.#context.slowLog?.requests.arrivalMs();
    let path: Grant['path'] | undefined;
    let outcome: Outcome | undefined;
    try {
      if (undecoded !== undefined) reply.format.decode(undecoded, request);
      const query = prepare(this.#context, execution, request);
      const grant = this.#authorize(credentials);
      path = grant.path;
      const results = await execution.start(query, grant, async () => {
        outcome = await this.#forward(message, grant, execution);
        return outcome !== undefined;
      });
      if (results !== undefined) await reply.stream(results, execution);
      execution.finish(false);
    } catch (error) {
      reply.fail(error);
      execution.finish(true, error);
      outcome = { ...endingOf(error), charge: execution.charge };
      const isRefused = error instanceof DatabaseError && error.code === 'WriteForbidden';
      this.#hasSteppedDown ||= isRefused && this.#hasSeenWriteRegion && !this.#isWriteRegion;
    } finally {
      execution.budget.close();
      this.#running.delete(execution);
    }
    if (path !== undefined)
      this.#context.slowLog?.requests.count(endedRequest(path, execution, outcome), arrivalMs);
    if (execution.isReplyLost) this.#connection.close();
    // The protocol cannot redirect. A client of a cluster's global name finds the new write region by
    // reconnecting.
    if (this.#hasSteppedDown && this.isIdle()) this.#connection.close();
  }

  /** Undefined if this region has become the home. */
  async #forward(message: Message, grant: Grant, execution: Execution): Promise<Outcome | undefined> {
    const sent: ForwardedTraversal = {
      grant,
      wantsOutcome: true,
      userAgent: this.#connection.userAgent,
      ...message,
    };
    const answer = await this.#context.forwarder?.send<Answer>(
      'gremlin',
      { path: grant.path, isLong: true },
      sent,
      { timeoutMs: execution.budget.timeoutMs - execution.budget.elapsedMs },
    );
    if (answer === undefined) return undefined;
    const { responses, outcome } = Array.isArray(answer)
      ? { responses: answer, outcome: { status: 200, charge: 0 } }
      : answer;
    if (!execution.isReplyLost) for (const response of responses) this.#connection.write(response);
    return outcome;
  }

  get #isWriteRegion(): boolean {
    const { account, region } = this.#context.engine;
    return isWriteRegion(account, region);
  }
}

/** Without an `outcome`, the request has succeeded in this region. */
function endedRequest(path: Grant['path'], execution: Execution, outcome: Outcome | undefined): EndedRequest {
  return {
    database: path.database,
    container: path.container,
    operation: 'traversal',
    kind: execution.writes ? 'write' : 'query',
    status: execution.isReplyLost ? 503 : (outcome?.status ?? 200),
    isOwnLimit: outcome?.isOwnLimit,
    charge: outcome?.charge ?? execution.charge,
  };
}
