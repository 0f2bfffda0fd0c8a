/** Runs each command on the node that has its session or cursor. */
import {
  CODES,
  type Doc,
  decodeDocument,
  encodeDocument,
  firstName,
  isDoc,
  isNumeric,
  type MaybeValue,
  MongoError,
  toNumber,
} from '../bson/index.ts';
import { isSignedIn, needsSignIn } from '../commands/dispatch.ts';
import { countsOf, ownOperations } from '../commands/operations.ts';
import { errorReply } from '../error-reply.ts';
import type { Services } from '../operation.ts';
import { forgetUses, usesOf } from '../query/index-usage.ts';
import { readCommandInTurns } from '../wire/command-reader.ts';
import { isStateChangeError } from '../wire/topology.ts';
import { runInItsRegion } from './homes.ts';
import { findMovedCursor } from './moved-cursors.ts';
import type { NodeMessage } from './region-nodes.ts';
import {
  answerOf,
  listOf,
  type Reply,
  type Request,
  type RunAnswer,
  replyOf,
  sessionOf,
  vouchedFor,
} from './relayed-command.ts';

interface NodeAnswer extends RunAnswer {
  /** The account's revision at the node that ran the command. */
  readonly revision: number;
}

/** Tools compare these counters between samples, so the same node must always answer. */
const ON_FIRST_NODE = new Set(['getDiagnosticData', 'serverStatus', 'top']);
const ON_ALL_NODES = new Set(['killOp', 'killSessions', 'killAllSessions']);
/** A search can miss a cursor that moves meanwhile: into the depot, and from there to another node's. */
const SEARCHES_MAX = 3;

/** Never rejects: an error becomes the reply. */
export function runCommand(request: Request): Promise<Reply> {
  const { services, client, command } = request;
  const { nodes } = services;
  const mayFindMoved = nodes.depot !== undefined && (command.has('getMore') || command.has('killCursors'));
  if (nodes.isAlone && !mayFindMoved) return runInItsRegion(request);
  const name = firstName(command) ?? '';
  if (!needsSignIn(name) || name === 'getLastRequestStatistics' || !isSignedIn(services, client))
    return runInItsRegion(request);
  const session = sessionOf(command.get('lsid'));
  if (!command.has('txnNumber')) {
    if (name === 'getMore') return getMore(request);
    if (name === 'killCursors') return killCursors(request);
    if (ON_ALL_NODES.has(name)) return runHereAndOn(request, nodes.others);
    if (name === 'endSessions') {
      const ids = listOf(command.get(name)).flatMap((lsid) => sessionOf(lsid) ?? []);
      return runHereAndOn(request, [...new Set(ids.map((id) => nodes.ofSession(id)))]);
    }
    // A snapshot's cluster time is unique only within one node, and any session may use it, so one node
    // serves all snapshot reads.
    const concern = command.get('readConcern');
    if (ON_FIRST_NODE.has(name) || (isDoc(concern) && concern.get('level') === 'snapshot'))
      return runOnFirstReached(request, (passed) => nodes.all.find((one) => !passed.includes(one)));
  }
  if (session === undefined) return runInItsRegion(request);
  return runOnFirstReached(request, (passed) => nodes.ofSession(session, passed));
}

export function decoded(reply: Reply): Doc {
  return reply instanceof Map ? reply : decodeDocument(reply);
}

/**
 * Runs the command here, unless it continues a transaction that another node holds. An open transaction stays
 * on its node even when a joining node becomes the session's owner.
 */
function runInSession(request: Request): Promise<Reply> {
  const { services, command } = request;
  const [session, number] = [sessionOf(command.get('lsid')), command.get('txnNumber')];
  const isContinued = command.has('autocommit') && !command.has('startTransaction');
  if (!isContinued || session === undefined || !isNumeric(number)) return runInItsRegion(request);
  const txnNumber = toNumber(number);
  const isForwarded = services.forwardedTransactions.get(session)?.txnNumber === txnNumber;
  if (isForwarded || services.sessions.knows(session, txnNumber)) return runInItsRegion(request);
  return services.nodes
    .ask<string | undefined>({ kind: 'holds', session, txnNumber })
    .then(async (answers) => {
      const holder = answers.find((address) => address !== undefined);
      return (holder !== undefined && (await runOn(request, holder))) || runInItsRegion(request);
    });
}

function messageOf(request: Request): NodeMessage {
  return { kind: 'run', payload: request.payload, client: vouchedFor(request) };
}

/** Undefined if the node was not reached, so that the command had no effect. */
async function runOn(request: Request, address: string): Promise<Reply | undefined> {
  const { services, client, command } = request;
  if (address === services.nodes.self) return runInSession(request);
  const outcome = await services.nodes.call(address, messageOf(request));
  if (outcome === 'unreached') return undefined;
  if (outcome === 'unknown') {
    // HostUnreachable gets the error labels for a command that may have taken effect.
    const error = new MongoError('HostUnreachable', 'The node that ran the command did not answer');
    return errorReply(error, services, command);
  }
  const answer = outcome.answer as NodeAnswer;
  const reply = replyOf(answer, client);
  // This node decides when the driver may retry, so it must know of the change that caused the error.
  if (reply instanceof Map && isStateChangeError(reply)) await services.nodes.awaitRevision(answer.revision);
  return reply;
}

/**
 * Runs the command on the first reachable node that `choose` names. Falling back is safe: a node that lacks
 * the session treats its transaction as aborted, and recognizes retried writes by their stored retry records.
 */
async function runOnFirstReached(
  request: Request,
  choose: (passed: readonly string[]) => string | undefined,
): Promise<Reply> {
  for (const passed: string[] = []; ;) {
    const address = choose(passed) ?? request.services.nodes.self;
    const reply = await runOn(request, address);
    if (reply !== undefined) return reply;
    passed.push(address);
  }
}

async function runHereAndOn(request: Request, addresses: readonly string[]): Promise<Doc> {
  const { nodes } = request.services;
  const reply = decoded(await runInItsRegion(request));
  const others = addresses.filter((address) => address !== nodes.self);
  if (!reply.has('code')) await nodes.ask(messageOf(request), others);
  return reply;
}

function cursorIdOf(value: MaybeValue): number[] {
  const id = isNumeric(value) ? toNumber(value) : Number.NaN;
  return Number.isSafeInteger(id) ? [id] : [];
}

/** Tries the node that has opened the cursor, and then looks for one that has moved. */
async function getMore(request: Request): Promise<Reply> {
  const { services, command } = request;
  const [id] = cursorIdOf(command.get('getMore'));
  if (id === undefined) return runInItsRegion(request);
  let holders = services.cursors.has(BigInt(id)) ? [services.nodes.self] : services.nodes.ofCursor(id);
  let notFound: Doc | undefined;
  for (let searches = 0; ; searches++) {
    for (const address of holders) {
      const reply = await runOn(request, address);
      if (reply instanceof Map && reply.get('code') === CODES.CursorNotFound) notFound ??= reply;
      else if (reply !== undefined) return reply;
    }
    if (searches === SEARCHES_MAX) return notFound ?? runInItsRegion(request);
    try {
      holders = await findMovedCursor(services, id);
    } catch (error) {
      return errorReply(error, services, command);
    }
  }
}

async function killCursors(request: Request): Promise<Doc> {
  const { services } = request;
  const { nodes } = services;
  const reply = decoded(await runInItsRegion(request));
  const killAt = async (holdersOf: (id: number) => string[] | Promise<string[]>): Promise<void> => {
    const left = listOf(reply.get('cursorsNotFound'));
    const holders = new Set<string>();
    for (const id of left.flatMap(cursorIdOf))
      for (const address of await holdersOf(id)) holders.add(address);
    const own = holders.delete(nodes.self) ? [decoded(await runInItsRegion(request))] : [];
    const answers = await nodes.ask<RunAnswer>(messageOf(request), [...holders]);
    const killed = [reply, ...own, ...answers.map((answer) => decodeDocument(answer.reply))].flatMap((one) =>
      listOf(one.get('cursorsKilled')),
    );
    const isKilled = new Set(killed);
    const notFound = left.filter((id) => !isKilled.has(id));
    reply.set('cursorsKilled', killed).set('cursorsNotFound', notFound);
  };
  if (reply.has('code')) return reply;
  await killAt((id) => nodes.ofCursor(id).filter((address) => address !== nodes.self));
  // A cursor that has failed on its way is gone, as its client wants.
  await killAt((id) => findMovedCursor(services, id).catch(() => []));
  return reply;
}

/** Answers another node of the region. */
export async function answerNode(services: Services, message: NodeMessage): Promise<unknown> {
  const { nodes, activity, topology } = services;
  switch (message.kind) {
    case 'run': {
      const { client, payload } = message;
      const command = await readCommandInTurns({ payload, isLegacy: false }, services);
      const reply = await runInSession({ services, client, command, payload });
      return { ...answerOf(reply, client), revision: services.engine.account.revision } satisfies NodeAnswer;
    }
    case 'await':
    case 'spread':
      await (message.kind === 'await'
        ? nodes.awaitRevision(message.revision)
        : nodes.spread(message.revision));
      // The other node may have dropped an index.
      return forgetUses(services);
    case 'holds': {
      const { session, txnNumber } = message;
      const isForwarded = services.forwardedTransactions.get(session)?.txnNumber === txnNumber;
      return isForwarded || services.sessions.holds(session, txnNumber) ? nodes.self : undefined;
    }
    case 'holdsCursor':
      return services.cursors.has(BigInt(message.id)) ? nodes.self : undefined;
    case 'endMonitors':
      return services.monitors.end(message.ages);
    case 'watermark':
      return services.watermarks.note(message);
    case 'floor':
      return services.watermarks.floor(message.time);
    case 'announce':
      return topology.repeat();
    case 'operations':
      return ownOperations(services).map((one) => encodeDocument(one));
    case 'counts':
      return countsOf(services);
    case 'usages':
      return activity.usages;
    case 'profile':
      return activity.profiler.apply(message.database, message.change);
    case 'profiled':
      return activity.profiler.entriesOf(message.database);
    case 'indexUses':
      return usesOf(services, message.rid);
  }
}
