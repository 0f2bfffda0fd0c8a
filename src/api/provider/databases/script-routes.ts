/** Stored procedures, triggers and user-defined functions of SQL containers. */
import type { JsonObject } from '../../../base/index.ts';
import { unlessMissing } from '../http/errors.ts';
import { empty, list, ok } from '../http/exchange.ts';
import { objects } from '../http/fields.ts';
import { ACCOUNT, sameName } from '../http/paths.ts';
import type { Call, Route } from '../http/route.ts';
import { childResource, resourceOf } from './child-resource.ts';
import { callSql } from './data-plane.ts';

const KINDS = [
  { segment: 'storedProcedures', type: 'sprocs', feed: 'StoredProcedures' },
  { segment: 'triggers', type: 'triggers', feed: 'Triggers' },
  { segment: 'userDefinedFunctions', type: 'udfs', feed: 'UserDefinedFunctions' },
];
const HEADERS = { 'x-ms-documentdb-is-upsert': 'true', 'x-ms-max-item-count': '1000' };

function isSame(old: JsonObject, wanted: JsonObject): boolean {
  const agree = (name: string) => sameName(String(old[name]), String(wanted[name]));
  return old.body === wanted.body && agree('triggerType') && agree('triggerOperation');
}

export const SCRIPT_ROUTES: readonly Route[] = KINDS.flatMap(({ segment, type, feed }) => {
  const scripts = `${ACCOUNT}/sqlDatabases/{database}/containers/{container}/${segment}`;
  const send = ({ account, param }: Call, method: string, names: string[], body?: JsonObject) => {
    const path = ['dbs', param('database'), 'colls', param('container'), type, ...names];
    return callSql(account().hosted, { method, path, headers: HEADERS, ...(body && { body }) });
  };
  const readAll = async (call: Call) => {
    const resources = objects(await send(call, 'GET', []), feed) ?? [];
    return list(resources.map((resource) => childResource(`${call.id}/${resource.id}`, { resource })));
  };
  const read = async (call: Call) =>
    ok(childResource(call.id, { resource: await send(call, 'GET', [call.param('script')]) }));
  const put = async (call: Call) => {
    const wanted = resourceOf(call, call.param('script'));
    const old = await send(call, 'GET', [call.param('script')]).catch(unlessMissing);
    const resource = old !== undefined && isSame(old, wanted) ? old : await send(call, 'POST', [], wanted);
    return ok(childResource(call.id, { resource }));
  };
  const remove = async (call: Call) => {
    await send(call, 'DELETE', [call.param('script')]).catch(unlessMissing);
    return empty();
  };
  return [
    { method: 'GET', path: scripts, run: readAll },
    { method: 'GET', path: `${scripts}/{script}`, run: read },
    { method: 'PUT', path: `${scripts}/{script}`, run: put },
    { method: 'DELETE', path: `${scripts}/{script}`, run: remove },
  ];
});
