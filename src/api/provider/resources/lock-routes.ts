/** Management locks on the subscription, a resource group or a resource. */
import type { JsonObject } from '../../../base/index.ts';
import type { HttpResponse } from '../../../runtime/index.ts';
import { badRequest, found } from '../http/errors.ts';
import { empty, list, ok } from '../http/exchange.ts';
import { object, required, text } from '../http/fields.ts';
import { GROUP, isWithin, SUBSCRIPTION, sameName } from '../http/paths.ts';
import type { Call, Route } from '../http/route.ts';
import type { LockRecord } from '../store.ts';
import { LOCK_TYPE, RESOURCE_PATHS } from './resource-types.ts';

const LOCKS = `/providers/${LOCK_TYPE}`;
const LEVELS = ['CanNotDelete', 'ReadOnly'] as const;
const LOCKS_MAX = 1000;
const NOTES_LENGTH_MAX = 512;

export const LOCK_ROUTES: readonly Route[] = [SUBSCRIPTION, GROUP, ...RESOURCE_PATHS].flatMap(
  (scope): Route[] => {
    const path = `${scope}${LOCKS}/{lock}`;
    return [
      { method: 'GET', path: scope + LOCKS, run: listLocks },
      { method: 'GET', path, run: (call) => ok(show(found(find(call), call.id, 'LockNotFound'))) },
      // Locks restrict callers with the right `write`, so changing one needs `administer`.
      { method: 'PUT', path, right: 'administer', ignoresLocks: true, check: readLock, run: put },
      { method: 'DELETE', path, right: 'administer', ignoresLocks: true, run: remove },
    ];
  },
);

function scopeOf({ id }: Call): string {
  return id.slice(0, id.lastIndexOf(LOCKS));
}

function idOf({ scope, name }: LockRecord): string {
  return `${scope}${LOCKS}/${name}`;
}

function show(lock: LockRecord): JsonObject {
  const { name, level, notes } = lock;
  return { id: idOf(lock), name, type: LOCK_TYPE, properties: { level, ...(notes && { notes }) } };
}

function find({ provider, id }: Call): LockRecord | undefined {
  return provider.store.state.locks.find((lock) => sameName(idOf(lock), id));
}

/** The locks at, above and below the scope. */
function listLocks(call: Call): HttpResponse {
  const own = scopeOf(call);
  const { locks } = call.provider.store.state;
  return list(locks.filter(({ scope }) => isWithin(scope, own) || isWithin(own, scope)).map(show));
}

function readLock(call: Call): LockRecord {
  const name = call.param('lock');
  if (!/^[^<>%&:\\?/]{1,260}$/.test(name))
    throw badRequest("A lock's name has at most 260 characters, and none of <>%&:\\?/");
  const properties = required(object, call.body(), 'properties');
  const level = LEVELS.find((one) => sameName(one, required(text, properties, 'level')));
  if (level === undefined) throw badRequest("A lock's level is CanNotDelete or ReadOnly.");
  const notes = text(properties, 'notes') ?? '';
  if (notes.length > NOTES_LENGTH_MAX)
    throw badRequest(`A lock's notes have at most ${NOTES_LENGTH_MAX} characters.`);
  return { scope: scopeOf(call), name, level, notes };
}

async function put(call: Call): Promise<HttpResponse> {
  const lock = readLock(call);
  // Answers 404 for a scope that does not exist.
  await call.provider.send(call, { method: 'GET', id: lock.scope });
  const isNew = find(call) === undefined;
  await replace(call, [lock]);
  return ok(show(lock), isNew ? 201 : 200);
}

async function remove(call: Call): Promise<HttpResponse> {
  if (find(call) === undefined) return empty();
  await replace(call, []);
  return empty(200);
}

function replace({ provider, id }: Call, locks: readonly LockRecord[]): Promise<void> {
  return provider.store.update((draft) => {
    draft.locks = [...draft.locks.filter((lock) => !sameName(idOf(lock), id)), ...locks];
    if (draft.locks.length > LOCKS_MAX) throw badRequest(`At most ${LOCKS_MAX} locks can exist.`);
  });
}
