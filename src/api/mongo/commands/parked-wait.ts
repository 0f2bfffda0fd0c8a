import { waitUntil } from '../../../runtime/index.ts';
import type { Operation } from '../operation.ts';

const POLL_MS = 20;

/** Waits while the command's collection is parked (see catalog/parking.ts). Undefined if it is not. */
export function whileParked(operation: Operation): Promise<void> | undefined {
  const { catalog, runtime } = operation.services;
  const container = catalog.parked.length === 0 ? undefined : operation.value(operation.name);
  if (typeof container !== 'string') return undefined;
  const isParked = () => catalog.isParked({ database: operation.database, container });
  const wait = async () => {
    await waitUntil(runtime, () => !isParked(), { pollMs: POLL_MS, afterSleep: () => operation.pause() });
  };
  return isParked() ? wait() : undefined;
}
