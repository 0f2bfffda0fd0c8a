/**
 * Runs a command in its collection's home, or in the decider if it has a condition.
 *
 * A transaction runs where its first statement's collection is decided, or where its last attempt was
 * sent (session/next-attempts.ts). The session's node here remembers where it has begun, and sends its later
 * commands, its cursors' included, to the same place. One that begins with a read runs here if that region
 * cannot be reached. Its first write to a decided collection then ends the attempt (session/transaction.ts).
 */

import { isGone } from '../../../account/index.ts';
import type { HybridTime } from '../../../causality/index.ts';
import type { ContainerPath, Place, Position, RequestForwarder, Served } from '../../../engine/index.ts';
import { waitUntil } from '../../../runtime/index.ts';
import { type Doc, decodeDocument, doc, firstName, MongoError, toNumber } from '../bson/index.ts';
import { firstPath, mayWriteMany, namedPath, writtenPath } from '../catalog/written-path.ts';
import type { Client } from '../client.ts';
import { dispatch, isSecondary, isSignedIn } from '../commands/dispatch.ts';
import { noteIfSlow } from '../commands/slow-report.ts';
import { errorReply, isEngineError, toMongoError } from '../error-reply.ts';
import { type ForwardedTransaction, Operation, type Services, TIMEOUT_MS_DEFAULT } from '../operation.ts';
import { noteInProfile } from '../profiler/profile-entries.ts';
import { majorityKnowsCommits } from '../session/commit-outcome.ts';
import type { Advice } from '../session/next-attempts.ts';
import { TRANSACTION_LIFETIME_MS } from '../session/provisionals.ts';
import { noSuchTransaction } from '../session/transaction-errors.ts';
import { mayEnd } from '../users/rights.ts';
import { readCommandInTurns } from '../wire/command-reader.ts';
import { reasonIn } from '../write/decided-commands.ts';
import { whileForwarded } from './forwarded-operation.ts';
import { readPaths } from './read-paths.ts';
import {
  answerOf,
  listOf,
  payloadOf,
  type Reply,
  type Request,
  type RunAnswer,
  replyOf,
  sessionOf,
  vouchedFor,
} from './relayed-command.ts';

/** The client's own limit must end a command first, because a driver repeats one that has only timed out. */
const LIMIT_MARGIN_MS = 50;

export interface ForwardedCommand {
  readonly payload: Buffer;
  readonly client: Client;
  /** The sender's cluster time. The command's writes follow it. */
  readonly time?: HybridTime;
  /** See `Operation.anchor`. */
  readonly anchor?: ContainerPath | undefined;
  /** See `Operation.forwardedId`. */
  readonly opid?: number;
}

interface Answer extends RunAnswer {
  /** The home's cluster time. */
  readonly time: HybridTime;
  readonly advice?: Advice | undefined;
  /** Absent for a statement of a transaction, and from a region of cluster version 3. */
  readonly decidedIn?: string | undefined;
}

/** These would make the driver take the region that it talks to for a secondary. */
const ROLE_ERRORS: readonly unknown[] = [
  'NotWritablePrimary',
  'NotPrimaryNoSecondaryOk',
  'ShutdownInProgress',
];
/** The commands of a transaction that write nothing. */
const READS = ['find', 'aggregate', 'distinct', 'getMore', 'killCursors'];
const SESSION_ENDS = ['endSessions', 'killSessions', 'killAllSessions'];
/** Most transactions end before they need a renewal. */
const RENEWAL_AGE_MS = 500;
const PARKED_POLL_MS = 20;
const MAX_TIME_MS_MAX = 2 ** 31 - 1;

/** Never rejects: an error becomes the reply. */
export function runInItsRegion(request: Request): Promise<Reply> {
  const { services, client, command } = request;
  const { forwarder, forwardedTransactions } = services;
  const mayLeave = forwarder !== undefined && (forwarder.mayDecide || forwardedTransactions.size > 0);
  if (!mayLeave || !isSignedIn(services, client)) return runHere(request);
  const sending = forward(forwarder, request);
  if (sending === undefined) return runUnlessParked(request);
  const { watermarks } = services;
  watermarks.hold(request);
  const isProfiled = services.activity.profiler.settingsOf(String(command.get('$db')))?.level;
  const operation = new Operation(services, client, command);
  return inTime(request, sending).then<Reply, Reply>(
    (answer) => {
      watermarks.release(request);
      if (answer === undefined) return runUnlessParked(request);
      services.clock.observe(answer.time);
      watermarks.show(answer.time);
      if (answer.advice !== undefined) {
        const [session = '', txnNumber] = [
          sessionOf(command.get('lsid')),
          toNumber(command.get('txnNumber')),
        ];
        services.nextAttempts.note(session, txnNumber, answer.advice, services.runtime.nowMs());
      }
      const reply = replyOf(answer, client);
      if (isProfiled) {
        operation.charge = answer.lastRequest?.charge ?? 0;
        noteInProfile(operation, decodeDocument(answer.reply), answer.decidedIn);
      }
      // The command may have created its collection.
      return services.nodes.spreadCatalog()?.then(() => reply) ?? reply;
    },
    (error: unknown) => {
      watermarks.release(request);
      // The home recognizes a second attempt of a command that has a number.
      const isRetryable = command.has('txnNumber') && isEngineError(error, 'RequestTimeout');
      const failure = isRetryable ? new MongoError('HostUnreachable', (error as Error).message) : error;
      noteIfSlow(operation, undefined, failure);
      return errorReply(failure, services, command);
    },
  );
}

/** Undefined if the client has set no limit. That of a `getMore` only limits its wait for new documents. */
function maxTimeOf(command: Doc): number | undefined {
  const maxTimeMs = toNumber(command.get('maxTimeMS'));
  return maxTimeMs > 0 && !command.has('getMore') ? Math.min(maxTimeMs, MAX_TIME_MS_MAX) : undefined;
}

function timeIsOver(): MongoError {
  return new MongoError('MaxTimeMSExpired', 'operation exceeded time limit');
}

/** Ends a command at its `maxTimeMS`, whatever it is waiting for in either region. */
function inTime<A>({ services, command }: Request, sending: Promise<A>): Promise<A> {
  const maxTimeMs = maxTimeOf(command);
  if (maxTimeMs === undefined) return sending;
  return new Promise((resolve, reject) => {
    const cancel = services.runtime.after(maxTimeMs, () => reject(timeIsOver()));
    void sending.then(resolve, reject).then(cancel);
  });
}

function runHere(request: Request, onBegin?: (begun: Operation) => void): Promise<Doc> {
  const { services, client, command, payload } = request;
  const path = mayWriteMany(command) ? writtenPath(command) : undefined;
  const running = path && services.forwarder?.longRequests.begin(path);
  const reply = dispatch(services, client, command, payload, onBegin);
  return running === undefined ? reply : reply.finally(running.end);
}

/** The name of a parked collection leads to no home, so a command finds its region once the name is back. */
function parkedPathOf({ services: { catalog }, command }: Request): ContainerPath | undefined {
  const mayHideHome = catalog.parked.some(({ collection }) => collection.record.home !== undefined);
  const path = mayHideHome ? (writtenPath(command) ?? namedPath(command)) : undefined;
  return path !== undefined && catalog.isParked(path) ? path : undefined;
}

function runUnlessParked(request: Request): Promise<Reply> {
  const { services, command } = request;
  const { catalog, runtime } = services;
  const path = parkedPathOf(request);
  if (path === undefined) return runHere(request);
  const polling = { pollMs: PARKED_POLL_MS, timeoutMs: toNumber(command.get('maxTimeMS')) || Infinity };
  return waitUntil(runtime, () => !catalog.isParked(path), polling).then<Reply>((isBack) =>
    isBack ? runInItsRegion(request) : errorReply(timeIsOver(), services, command),
  );
}

/** Undefined, at once or after a handover, if the command runs in this region. */
function forward(forwarder: RequestForwarder, request: Request): Promise<Answer | undefined> | undefined {
  const { services, command } = request;
  const { forwardedTransactions: transactions } = services;
  const isTransaction = command.has('autocommit');
  const session = isTransaction || transactions.size > 0 ? (sessionOf(command.get('lsid')) ?? '') : '';
  const txnNumber = toNumber(command.get('txnNumber'));
  const limitMs = maxTimeOf(command) ?? TIMEOUT_MS_DEFAULT;
  const timeoutMs = limitMs + LIMIT_MARGIN_MS;
  const known = transactions.get(session);
  if (known !== undefined && known.userId !== request.client.userId)
    return Promise.reject(new MongoError('Unauthorized', 'The session belongs to another user'));
  if (command.has('commitTransaction')) services.nextAttempts.take(session);
  if (known !== undefined && txnNumber <= known.txnNumber && !isReplaced(services, known.to.region))
    return continueTransaction(forwarder, request, known, timeoutMs);
  if (known !== undefined && txnNumber > known.txnNumber) abort(forwarder, request, session);
  if (transactions.size > 0) for (const id of endedSessions(request)) abort(forwarder, request, id);

  const isStart = isTransaction && command.has('startTransaction');
  if ((isTransaction && !isStart) || isSecondary(services) || parkedPathOf(request)) return undefined;
  const first = isStart ? firstPath(command) : writtenPath(command);
  const advice = isStart && first ? services.nextAttempts.begin(session, txnNumber, first) : undefined;
  const path = advice?.decided ?? first;
  if (path === undefined) return undefined;
  const isSerial = isStart
    ? forwarder.decidesConditions(path)
    : reasonIn(services, command, path) !== undefined;
  const subject = { path, isSerial, isLong: isStart || mayWriteMany(command) };
  if (!forwarder.isNeeded(subject)) return undefined;
  const mayOnlyRead = isStart && advice?.decided === undefined && isRead(command);
  if (mayOnlyRead && forwarder.isCutOffFrom(subject)) return undefined;
  if (command.has('txnNumber'))
    services.sessions.noteForwarded(services, sessionOf(command.get('lsid')) ?? '');
  const begun = {
    txnNumber,
    lsid: command.get('lsid') ?? null,
    userId: request.client.userId,
    client: messageOf(request).client,
    startedMs: services.runtime.nowMs(),
    isOpen: true,
    mayHaveWritten: !isRead(command),
  };
  const endMs = services.runtime.monotonicMs() + limitMs;
  const read = isStart || command.has('pipeline') ? readPaths(services.catalog, command) : [];
  const message = { ...messageOf(request), ...(advice?.decided && { anchor: advice.decided }) };
  const sending = whileForwarded(request, begun.mayHaveWritten, (opid, onSend) =>
    forwarder.send<Answer>(
      'mongo',
      subject,
      { opid, ...message },
      {
        timeoutMs,
        // A pipeline or transaction must find what its client has just written. Later statements may read
        // anything.
        after: [...read, ...(advice?.awaited ?? [])].map((one) => ({ path: one })),
        ...(isStart && { expected: services.catalog.list().map((one) => ({ path: one.path })) }),
        onSend(to) {
          if (services.runtime.monotonicMs() >= endMs) throw timeIsOver();
          onSend(to);
          if (isStart) transactions.set(session, { ...begun, to });
        },
      },
    ),
  );
  return (mayOnlyRead ? sending.catch(unlessUnsent) : sending).then((answer) => {
    if (isStart && answer === undefined) transactions.delete(session);
    return answer;
  });
}

function isRead(command: Doc): boolean {
  return READS.includes(firstName(command) ?? '');
}

function unlessUnsent(error: unknown): undefined {
  if (!isEngineError(error, 'ServiceUnavailable')) throw error;
}

/** Whether the other regions now answer for the transactions that have begun in `region`. */
function isReplaced(services: Services, region: string): boolean {
  const { account } = services.engine;
  return (
    isGone(account, region) || (account.absent?.[region] === 'deposed' && majorityKnowsCommits(services))
  );
}

function continueTransaction(
  forwarder: RequestForwarder,
  request: Request,
  known: ForwardedTransaction,
  timeoutMs: number,
): Promise<Answer> {
  const { command } = request;
  const isCommit = command.has('commitTransaction');
  const isOwn = toNumber(command.get('txnNumber')) === known.txnNumber;
  if (isOwn && (isCommit || command.has('abortTransaction'))) known.isOpen = false;
  else if (!isRead(command)) known.mayHaveWritten = true;
  const sending = whileForwarded(request, !isRead(command), (opid, onSend) => {
    onSend(known.to);
    return forwarder.continueAt<Answer>(known.to, 'mongo', { opid, ...messageOf(request) }, { timeoutMs });
  });
  if (!isCommit || known.mayHaveWritten) return sending;
  // The driver would repeat the commit for as long as the cut lasts, whereas its next attempt can read here.
  return sending.catch((error: unknown) => {
    throw isEngineError(error, 'ServiceUnavailable', 'RequestTimeout') ? noSuchTransaction() : error;
  });
}

function messageOf(request: Request): ForwardedCommand {
  const { services, payload } = request;
  return {
    payload,
    time: services.clock.now,
    client: { region: services.engine.region, ...vouchedFor(request) },
  };
}

function endedSessions({ services, client, command }: Request): string[] {
  const name = SESSION_ENDS.find((one) => command.has(one));
  if (name === undefined) return [];
  if (name !== 'killAllSessions') return listOf(command.get(name)).flatMap((lsid) => sessionOf(lsid) ?? []);
  return client.key?.isReadOnly ? [] : [...services.forwardedTransactions.keys()];
}

/** Does not wait for the home. If that misses the message, the transaction ends with its lifetime. */
function abort(forwarder: RequestForwarder, request: Request, session: string): void {
  const { services } = request;
  const transaction = services.forwardedTransactions.get(session);
  if (!mayEnd(request, 'Session', transaction?.userId)) return;
  services.forwardedTransactions.delete(session);
  if (transaction?.isOpen !== true) return;
  const { lsid, txnNumber, to } = transaction;
  const payload = payloadOf(doc({ abortTransaction: 1, lsid, txnNumber, autocommit: false, $db: 'admin' }));
  forwarder
    .continueAt(to, 'mongo', messageOf({ ...request, payload }))
    .catch((error: unknown) => toMongoError(error, services));
}

/**
 * Renews the open transactions that this node has sent elsewhere. Their region aborts one that it no longer
 * hears of, so that a cut or a crash here does not hold its locks for its whole lifetime.
 */
export function renewForwarded(services: Services): void {
  const { forwarder, forwardedTransactions, runtime, clock } = services;
  for (const { lsid, client, to, startedMs, isOpen } of forwardedTransactions.values()) {
    const ageMs = runtime.nowMs() - startedMs;
    if (!isOpen || ageMs < RENEWAL_AGE_MS || ageMs > TRANSACTION_LIFETIME_MS) continue;
    const payload = payloadOf(doc({ refreshSessions: [lsid], $db: 'admin' }));
    forwarder
      ?.continueAt(to, 'mongo', { payload, client, time: clock.now } satisfies ForwardedCommand)
      .catch((error: unknown) => toMongoError(error, services));
  }
}

/** The home's side. */
export async function serveForwarded(
  services: Services,
  { payload, client, anchor, opid, time = 0 }: ForwardedCommand,
  lacking: readonly Position[],
): Promise<Served> {
  services.clock.observe(time);
  const command = await readCommandInTurns({ payload, isLegacy: false }, services);
  let operation: Operation | undefined;
  let reply = await runHere({ services, client, command, payload }, (begun) => {
    operation = begun;
    begun.lacking = lacking;
    begun.anchor = anchor;
    begun.forwardedId = opid;
  });
  if (ROLE_ERRORS.includes(reply.get('codeName')))
    reply = errorReply(new MongoError('HostUnreachable', 'The home region is changing'), services, command);
  const session = command.has('autocommit') ? sessionOf(command.get('lsid')) : undefined;
  const advice = session === undefined ? undefined : services.nextAttempts.take(session);
  const answer: Answer = {
    time: services.clock.now,
    advice,
    decidedIn: operation?.decided?.region,
    ...answerOf(reply, client),
  };
  return { answer, places: placesOf(command, reply, operation) };
}

/** A statement that has written nothing may have read any partition. */
function placesOf(command: Doc, reply: Doc, operation: Operation | undefined): Place[] {
  // The client's `wtimeout` is over, so its region must not wait for the writes either.
  if (operation?.isUnconfirmed) return [];
  const written = [...(operation?.written.values() ?? [])].map(({ scope: { path, partitionKey } }) => ({
    path,
    partitionKey,
  }));
  const path = writtenPath(command) ?? namedPath(command);
  const isSimple =
    listOf(command.get('updates') ?? command.get('deletes')).length < 2 && !command.has('pipeline');
  const isComplete = isSimple && written.length > 0 && !reply.has('code') && !reply.has('writeErrors');
  return path === undefined || isComplete ? written : [{ path }];
}
