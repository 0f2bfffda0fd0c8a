/** The receiving end of forwarded writes. The region that has sent an operation charges and counts it. */
import { DatabaseError } from '../../errors/index.ts';
import { awaitRevision } from '../catalog/await-revision.ts';
import type { Items } from '../items-interface.ts';
import { RETRY_SHARE } from '../links/deciders.ts';
import { unreached } from '../links/forwarder.ts';
import type {
  DeciderQuestion,
  ForwardedAttempt,
  Outcome,
  RequestHandlers,
  Subject,
  WholeName,
} from '../links/questions.ts';
import type { BatchResult } from '../messages.ts';
import type { OperationRequest } from '../operations.ts';
import { resultToSend } from '../requests/message-size.ts';
import { encodeError, withErrors } from '../requests/wire-error.ts';
import { verdictToSend } from '../routing/shard-calls.ts';
import { demandDecider, type ForwardingOptions } from './forwarded-operations.ts';
import { describeError } from './forwarding-listener.ts';
import type { PartitionHolds } from './partition-holds.ts';
import { lacksWrites, positionsOf, reachPositions } from './positions.ts';

interface DeciderServerOptions extends ForwardingOptions {
  /** They must not forward again. */
  readonly operations: Items & Record<WholeName, unknown>;
  readonly holds: PartitionHolds;
  readonly handlers: RequestHandlers;
  readonly isServing?: (() => boolean) | undefined;
}

type Operation = (request: OperationRequest, argument: unknown) => Promise<unknown>;

/** Never rejects. */
export async function serveAsDecider(
  options: DeciderServerOptions,
  question: DeciderQuestion,
): Promise<Outcome> {
  const { runtime, directory } = options;
  const { revision } = question;
  // The sender may have learned sooner of a new container, or of a handover.
  if (revision > directory.state.revision) await awaitRevision(runtime, directory, revision);
  try {
    return Object.assign(await serve(options, question), { revision: directory.state.revision });
  } catch (error) {
    return { error: describeError(error), revision: directory.state.revision };
  }
}

async function serve(options: DeciderServerOptions, question: DeciderQuestion): Promise<Outcome> {
  const { runtime, region, operations, handlers, isServing } = options;
  if (isServing?.() === false) throw unreached(region);
  if (question.kind === 'request')
    return handlers.get(question.api)?.(question) ?? Promise.reject(unreached(region));
  const requestedAtMs = runtime.monotonicMs() - (question.elapsedMs ?? 0);
  const request = Object.assign(question.kind === 'write' ? question.scope : question.request, {
    requestedAtMs,
  });
  demandDecider(options, request);
  if (question.kind === 'write') return commit(options, question);
  const { kind, argument, after } = question;
  const leftMs = options.operationTimeoutMs * RETRY_SHARE - (question.elapsedMs ?? 0);
  if (after !== undefined && !(await reachPositions(options, after, leftMs))) throw lacksWrites(region);
  const answer = await (operations[kind] as Operation)(request, argument);
  if (kind === 'deleteConflict') return { answer, positions: positionsOf(options, [{ path: request.path }]) };
  // The sender waits for the position in the answer's head.
  options.gate.expedite();
  const sent = resultToSend(request, answer);
  return {
    answer: kind === 'batch' || kind === 'bulk' ? withErrors(sent as BatchResult, encodeError) : sent,
  };
}

async function commit(
  options: DeciderServerOptions,
  { scope, attempt, sender = { region: '', holdMs: 0 } }: ForwardedAttempt,
): Promise<Outcome> {
  const { operations, holds } = options;
  await holds.turnOf(sender.region, scope);
  try {
    const verdict = await verdictToSend(operations.replay(scope, attempt));
    if (verdict.corrections.size === 0) holds.release(sender.region, scope);
    else if (sender.holdMs > 0) holds.take(sender.region, scope, sender.holdMs);
    const { others = [] }: Subject = scope;
    return { answer: { verdict }, positions: positionsOf(options, [scope, ...others]) };
  } catch (error) {
    if (error instanceof DatabaseError) return { answer: { error: encodeError(error) } };
    throw error;
  }
}
