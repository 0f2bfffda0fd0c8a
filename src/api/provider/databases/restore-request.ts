/** `createMode: Restore` of a database or a container. */
import type { ContainerRecord } from '../../../account/index.ts';
import type { JsonObject } from '../../../base/index.ts';
import type { HttpResponse } from '../../../runtime/index.ts';
import { parseRestoreTime, type RestoreOrder, type RestoreOrders } from '../../protocol/index.ts';
import { badRequest, ProviderError } from '../http/errors.ts';
import { flag, object, text } from '../http/fields.ts';
import { sameName } from '../http/paths.ts';
import type { Call } from '../http/route.ts';

/** The order in a resource's definition; undefined unless it asks for a restore. */
export function readRestore(
  call: Call,
  resource: JsonObject,
  name: Pick<RestoreOrder, 'database' | 'container'>,
): RestoreOrder | undefined {
  const mode = text(resource, 'createMode') ?? 'Default';
  if (sameName(mode, 'Default')) return undefined;
  if (!sameName(mode, 'Restore')) throw badRequest("'createMode' must be Default or Restore.");
  const parameters = object(resource, 'restoreParameters');
  const { record } = call.account();
  const source = text(parameters, 'restoreSource')?.split('/').at(-1);
  if (
    source !== undefined &&
    ![record.name, record.plan?.instanceId].some((one) => one && sameName(one, source))
  )
    throw badRequest("'restoreSource' must end with the name or the instanceId of this account.");
  return {
    ...name,
    atMs: readRestoreTime(parameters),
    disableTtl: flag(parameters, 'restoreWithTtlDisabled'),
  };
}

export function readRestoreTime(parameters: JsonObject | undefined): number | undefined {
  // The name says UTC, so some clients send no zone.
  const time = text(parameters, 'restoreTimestampInUtc')?.replace(/T[\d:.]+$/, '$&Z');
  const atMs = time === undefined ? undefined : parseRestoreTime(time);
  if (Number.isNaN(atMs))
    throw badRequest("'restoreTimestampInUtc' must be a time like 2027-01-05T10:00:00Z.");
  return atMs;
}

/** Whether the order has been carried out, as when a template is deployed again. */
export function isRestored(containers: readonly ContainerRecord[], { atMs }: RestoreOrder): boolean {
  return containers.some(
    ({ definition: { restoredAtMs } }) => restoredAtMs && restoredAtMs === (atMs ?? restoredAtMs),
  );
}

/** Starts the restore as a long-running operation. */
export function startRestore(call: Call, order: RestoreOrder): Promise<HttpResponse> {
  const { restores } = call.account().hosted;
  const { id } = restores.add(order);
  return call.provider.operations.accept(call, [], () => awaitRestore(call, restores, id));
}

/** Waits for the job `id`. @throws ProviderError if it fails. */
export async function awaitRestore(call: Call, restores: RestoreOrders, id: string): Promise<void> {
  const { operations, options } = call.provider;
  const job = () => restores.list().find((one) => one.id === id);
  await operations.until(
    () => job()?.state !== 'waiting' && job()?.state !== 'running',
    Number.POSITIVE_INFINITY,
  );
  const { result, error = 'The server has forgotten the restore.' } = job() ?? {};
  if (result === undefined) throw new ProviderError(400, 'RestoreFailed', error);
  for (const warning of result.warnings) options.logger.warn(`the restore of ${call.id}: ${warning}`);
}
