/**
 * Makes the operations with `isSerial`, such as Cassandra's lightweight transactions, linearizable. Where
 * several regions take writes, two could each find a condition true and both write. So all such operations
 * run in one region of the account, the *serial region*. When that role moves, the new region refuses them
 * until it has its predecessor's writes, and the operation is repeated meanwhile.
 */
import { type Directory, serialPredecessors, serialRegionOf, takesWrites } from '../../account/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { type Runtime, retry, sleep } from '../../runtime/index.ts';
import type { Items } from '../items-interface.ts';
import type { RequestContext } from '../messages.ts';
import type { ForwardedCall, Forwarder } from './forwarding.ts';
import type { LevelGate } from './level-gate.ts';

interface SerialOptions {
  readonly runtime: Runtime;
  readonly region: string;
  readonly directory: Directory;
  readonly gate: Pick<LevelGate, 'kind' | 'holdsLease'>;
  readonly operationTimeoutMs: number;
}

/** An operation waits for a handover during this share of its timeout. */
const RETRY_SHARE = 0.8;
const RETRY_MS = 20;

/** At Strong every read is linearizable, in any region. */
function isSerialRead({ gate }: SerialOptions, { isSerial }: RequestContext): boolean {
  return isSerial === true && gate.kind !== 'strong';
}

/** @throws DatabaseError `RetryWith`, unless this region orders serial operations now. */
function demandSerialRegion({ directory: { state }, region, gate }: SerialOptions): void {
  const serial = serialRegionOf(state);
  const [predecessor] = serialPredecessors(state);
  if (predecessor !== undefined)
    throw new DatabaseError(
      'RetryWith',
      `Lightweight transactions are moving to '${serial}', which waits for the writes of '${predecessor}'. ` +
        'If that region is lost, take it offline.',
    );
  // A failed condition writes nothing, so only the lease proves that no successor has written since.
  if (serial !== region || !takesWrites(state, region) || (gate.kind === 'strong' && !gate.holdsLease()))
    throw new DatabaseError('RetryWith', `The region '${region}' does not run lightweight transactions now.`);
}

/** Refuses serial operations outside the serial region. */
export function withSerialCheck(inner: Items, options: SerialOptions): Items {
  const checked = async <A>(read: () => Promise<A>): Promise<A> => {
    demandSerialRegion(options);
    return read();
  };
  return {
    ...inner,
    scan: (request) =>
      isSerialRead(options, request) ? checked(() => inner.scan(request)) : inner.scan(request),
    readMany: (request) =>
      isSerialRead(options, request) ? checked(() => inner.readMany(request)) : inner.readMany(request),
    transact(scope, body) {
      if (scope.isSerial !== true) return inner.transact(scope, body);
      // Check in the same step as the write, so that no write follows the report that a successor catches up
      // to.
      return inner.transact(scope, (transaction) => {
        demandSerialRegion(options);
        body(transaction);
      });
    },
  };
}

/** Sends serial reads to the serial region, and repeats any serial operation that a handover has refused. */
export function withSerialRouting(
  inner: Items,
  options: SerialOptions & { readonly forwarder: Forwarder },
): Items {
  const { runtime, region, directory, forwarder, operationTimeoutMs } = options;
  const repeat = <R extends RequestContext, A>(given: R, run: (request: R) => Promise<A>) => {
    const { requestedAtMs = runtime.monotonicMs() } = given;
    const backOff = (error: unknown) => {
      const isLate = runtime.monotonicMs() - requestedAtMs >= operationTimeoutMs * RETRY_SHARE - 2 * RETRY_MS;
      const isRefused = error instanceof DatabaseError && error.code === 'RetryWith';
      return isRefused && !isLate ? sleep(runtime, RETRY_MS) : undefined;
    };
    return retry(() => run({ ...given, requestedAtMs }), backOff);
  };
  const read =
    <R extends RequestContext, A>(kind: 'scan' | 'readMany', here: (request: R) => Promise<A>) =>
    (given: R): Promise<A> => {
      if (!isSerialRead(options, given)) return here(given);
      return repeat(given, (request) => {
        const serial = serialRegionOf(directory.state);
        if (serial === region) return here(request);
        // Monotonic clocks differ between regions.
        const { requestedAtMs: _, ...sent } = request;
        return forwarder.call(serial, { kind, request: sent } as unknown as ForwardedCall) as Promise<A>;
      });
    };
  return {
    ...inner,
    scan: read('scan', inner.scan),
    readMany: read('readMany', inner.readMany),
    transact: (scope, body) =>
      scope.isSerial === true
        ? repeat(scope, (one) => inner.transact(one, body))
        : inner.transact(scope, body),
  };
}
