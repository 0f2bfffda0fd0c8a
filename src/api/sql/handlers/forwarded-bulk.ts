/**
 * Runs a bulk request in its container's home. Other NoSQL writes are one operation of the engine, which
 * forwards them itself, but a bulk request may need one after another for each of its hundred operations.
 * If a handover overtakes the request, its remaining operations follow together.
 */
import {
  decodeError,
  encodeError,
  ResponseBudget,
  type Served,
  type WireError,
} from '../../../engine/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import type { BatchOperation } from '../http/batch-body.ts';
import type { Service } from '../http/exchange.ts';
import { type Bulk, type Outcome, runBulk } from './bulk-operations.ts';

export interface ForwardedBulk extends Pick<Bulk, 'scope' | 'headers'> {
  readonly operations: readonly BatchOperation[];
}

type Failure = Extract<Outcome, { error: unknown }>;
type SentOutcome = Exclude<Outcome, Failure> | (Pick<Failure, 'head'> & { readonly error: WireError });

/**
 * With `staysHere`, the request is not sent on as a whole, but its operations may be.
 * @throws DatabaseError only if no operation has begun here.
 */
export async function runInItsRegion(
  service: Service,
  bulk: ForwardedBulk,
  staysHere = false,
): Promise<Outcome[]> {
  const { forwarder } = service;
  const { scope, operations } = bulk;
  const isElsewhere = (): boolean =>
    !staysHere && scope.isForwardable === true && forwarder?.isNeeded(scope) === true;
  const sent = isElsewhere() ? await forwarder?.send<SentOutcome[]>('bulk', scope, bulk) : undefined;
  if (sent !== undefined)
    return sent.map((one) =>
      one !== 'skipped' && 'error' in one ? { ...one, error: decodeError(one.error) } : one,
    );
  // `send` leaves a request here if it finds no link for it. Its operations then travel one by one.
  const isLeftHere = isElsewhere();
  let hasMoved = false;
  const isOvertaken = (): boolean => {
    hasMoved ||= !isLeftHere && isElsewhere();
    return hasMoved;
  };
  const outcomes = await runBulk({ service, room: new ResponseBudget(), isOvertaken, ...bulk }, operations);
  if (!hasMoved) return outcomes as Outcome[];
  const rest = await runRest(service, {
    ...bulk,
    operations: operations.filter((_, at) => outcomes[at] === undefined),
  });
  return operations.map((_, at) => outcomes[at] ?? (rest.shift() as Outcome));
}

/** For operations whose failure must not make a client or region repeat the whole request. */
function runRest(service: Service, bulk: ForwardedBulk): Promise<Outcome[]> {
  return runInItsRegion(service, bulk).catch((error: unknown) => {
    if (!(error instanceof DatabaseError)) throw error;
    return bulk.operations.map(() => ({ error, head: undefined }));
  });
}

/** The deciding region's side. */
export async function serveBulk(service: Service, bulk: ForwardedBulk): Promise<Served> {
  const scope = { ...bulk.scope, requestedAtMs: service.runtime.monotonicMs() };
  const outcomes = await runRest(service, { ...bulk, scope });
  const answer = outcomes.map(
    (one): SentOutcome =>
      one !== 'skipped' && 'error' in one ? { ...one, error: encodeError(one.error) } : one,
  );
  return { answer, places: [{ path: scope.path }] };
}
