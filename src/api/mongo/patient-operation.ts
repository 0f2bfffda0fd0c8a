import type { Engine, Items } from '../../engine/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { sleep } from '../../runtime/index.ts';
import type { Doc } from './bson/index.ts';
import type { Client } from './client.ts';
import { Operation, type Services } from './operation.ts';

const WAIT_MS_MIN = 10;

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
  const { engine, runtime } = services;
  const patiently = async <T>(call: () => Promise<T>): Promise<T> => {
    for (;;) {
      try {
        const result = await call();
        operation.noteProgress();
        return result;
      } catch (error) {
        if (!(error instanceof DatabaseError) || error.kind.status !== 429) throw error;
        await sleep(runtime, Math.max(WAIT_MS_MIN, error.retryAfterMs ?? 0));
        await operation.pause();
      }
    }
  };
  const items: Items = {
    ...engine.items,
    scan: (request) => patiently(() => engine.items.scan(request)),
    readMany: (request) => patiently(() => engine.items.readMany(request)),
    changes: (request) => patiently(() => engine.items.changes(request)),
    transact: (scope, body) => patiently(() => engine.items.transact(scope, body)),
    modify: (target, change) => patiently(() => engine.items.modify(target, change)),
  };
  const patient: Engine = {
    ...engine,
    items,
    get account() {
      return engine.account;
    },
  };
  operation.services = { ...services, engine: patient };
  return operation;
}
