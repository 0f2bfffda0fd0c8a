import type { Engine, EngineItems, RequestContext } from '../../engine/index.ts';
import { retry, sleep } from '../../runtime/index.ts';
import { Admission, isThrottled, RETRY_LIMITS_MS, retryDelayMs } from '../protocol/index.ts';
import type { Doc } from './bson/index.ts';
import type { Client } from './client.ts';
import { Operation, type Services } from './operation.ts';

/**
 * Creates an operation that waits and retries when it is throttled, instead of failing with error 16500. Use
 * it for work on a whole collection, which a client could never finish by retrying.
 */
export function patientOperation(services: Services, client: Client, body: Doc): Operation {
  return madePatient(new Operation(services, client, body));
}

/** Makes an existing operation wait and retry from now on when it is throttled. */
export function madePatient(operation: Operation): Operation {
  const { services } = operation;
  const { runtime, plainEngine: engine = services.engine } = services;
  const patiently = async <T>(call: () => Promise<T>): Promise<T> => {
    const result = await retry(call, (error) =>
      isThrottled(error) ? sleep(runtime, retryDelayMs(error)).then(() => operation.pause()) : undefined,
    );
    operation.noteProgress();
    return result;
  };
  operation.services = { ...services, engine: engineThrough(engine, runtime, patiently) };
  return operation;
}

/**
 * Under rate limiting, lets a command that has begun wait for its budgets. A transaction is admitted as a
 * whole instead, and a snapshot session writes nothing.
 */
export function admitAsWhole(operation: Operation): void {
  const { services, body } = operation;
  const admission = admissionOf(services, () => {
    // A retryable write must end while its shard keeps the fences of its attempts.
    if (operation.retry === undefined) operation.noteProgress();
    return operation.pause();
  });
  if (admission === undefined || body.has('autocommit')) return;
  const concern = body.get('readConcern');
  if (concern instanceof Map && concern.get('level') === 'snapshot') return;
  operation.services = admitted(services, admission);
}

/** No driver retries after 16500. So where nobody has asked for a rate limit, a command first waits. */
export function admissionOf(
  services: Services,
  afterWait: () => Promise<void> | undefined,
): Admission | undefined {
  const patienceMs = services.isRateLimitImplied?.() === true ? RETRY_LIMITS_MS.impliedRateLimit : 0;
  return Admission.of(services, afterWait, patienceMs);
}

/** The services with their charged operations passed through the admission, if there is one. */
export function admitted(services: Services, admission: Admission | undefined): Services {
  if (admission === undefined) return services;
  const engine = engineThrough(services.engine, services.runtime, (call) => admission.run(call));
  return { ...services, engine, plainEngine: services.engine };
}

/** The engine with each charged operation of this API passed through `run`, which may repeat it. */
function engineThrough(
  engine: Engine,
  runtime: Services['runtime'],
  run: <T>(call: () => Promise<T>) => Promise<T>,
): Engine {
  const { items } = engine;
  /** Each attempt has its own deadline. */
  const redated = <R extends RequestContext>(request: R): R =>
    request.requestedAtMs === undefined ? request : { ...request, requestedAtMs: runtime.monotonicMs() };
  const passed: EngineItems = {
    ...items,
    scan: (request) => run(() => items.scan(request)),
    readMany: (request) => run(() => items.readMany(redated(request))),
    changes: (request) => run(() => items.changes(request)),
    transact: (scope, body, budget) => run(() => items.transact(scope, body, budget)),
    transactMany: (scope, body, budget) => run(() => items.transactMany(scope, body, budget)),
    prepareTransaction: (request) => run(() => items.prepareTransaction(request)),
    commitTransaction: (request) => run(() => items.commitTransaction(request)),
    modify: (target, change, budget) => run(() => items.modify(target, change, budget)),
  };
  return {
    ...engine,
    items: passed,
    get account() {
      return engine.account;
    },
  };
}
