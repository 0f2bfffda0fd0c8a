/** Azure Monitor's activity log: a view of the audit log's entries for the provider's resources. */
import { unescape as unescapePath } from 'node:querystring';
import type { JsonObject } from '../../../base/index.ts';
import type { HttpResponse } from '../../../runtime/index.ts';
import { SUBSCRIPTION_ID } from '../../protocol/index.ts';
import { badRequest } from '../http/errors.ts';
import { ok } from '../http/exchange.ts';
import { integer, objects } from '../http/fields.ts';
import { isWithin, SUBSCRIPTION, sameName, typeOfId } from '../http/paths.ts';
import type { Call, Route } from '../http/route.ts';
import { INSIGHTS } from '../monitoring/insights-metrics.ts';
import { spanOf } from '../monitoring/time-span.ts';
import { readFilter } from './filter.ts';

type Named = { readonly value: string; readonly localizedValue: string };
type Event = ReturnType<typeof eventOf>;

const FIELDS: Readonly<Record<string, (event: Event) => string>> = {
  'resourcegroupname eq': (event) => event.resourceGroupName,
  'resourceid eq': (event) => event.resourceId,
  'resourceuri eq': (event) => event.resourceId,
  'resourceprovider eq': (event) => event.resourceProviderName.value,
  'correlationid eq': (event) => event.correlationId,
  'caller eq': (event) => event.caller,
  'status eq': (event) => event.status.value,
};
const VERBS: Readonly<Record<string, string>> = { PUT: 'write', PATCH: 'write', DELETE: 'delete' };
/** These writes continue after their response, and their outcome gets its own audit entry. */
const LONG_RUNNING = /\/(databaseAccounts|deployments)\/write$/i;

export const ACTIVITY_LOG_ROUTES: readonly Route[] = [
  { method: 'GET', path: `${SUBSCRIPTION}${INSIGHTS}/eventtypes/management/values`, run: listEvents },
];

/** A page of events, newest first, is one page of the audit log. */
async function listEvents(call: Call): Promise<HttpResponse> {
  const { options } = call.provider;
  const filter = readFilter(call.query, ['eventtimestamp ge', 'eventtimestamp le', ...Object.keys(FIELDS)]);
  const [start = 'P90D', end] = [filter.get('eventtimestamp ge'), filter.get('eventtimestamp le')];
  const { fromMs, toMs } = spanOf(options.runtime.nowMs(), 'PT1M', start, end);
  const token = call.query.get('$skipToken');
  if (token !== null && !/^\d+$/.test(token)) throw badRequest('The $skipToken must be that of a nextLink.');
  const page = await options.auditPage(Number(token ?? Number.POSITIVE_INFINITY));
  const entries = objects(page, 'value') ?? [];
  const timeOf = ({ time }: JsonObject) => Date.parse(String(time));
  const value = entries
    .filter((entry) => timeOf(entry) >= fromMs && timeOf(entry) <= toMs)
    .filter(({ path }) => isWithin(String(path), `/subscriptions/${SUBSCRIPTION_ID}`))
    .map(eventOf)
    .filter((event) =>
      Object.entries(FIELDS).every(([term, of]) => sameName(filter.get(term) ?? of(event), of(event))),
    );
  const before = integer(page, 'before');
  if (before === undefined || entries.some((entry) => timeOf(entry) < fromMs)) return ok({ value });
  const query = new URLSearchParams(call.query);
  query.set('$skipToken', String(before));
  return ok({ value, nextLink: `${options.publicUrl ?? call.url.origin}${call.id}?${query}` });
}

function eventOf(entry: JsonObject) {
  const segments = unescapePath(String(entry.path)).split('/').filter(Boolean);
  // An id has an even number of segments, so an odd last one is an action. A whole path into the account's
  // management API counts as one action.
  const managed = sameName(segments[8] ?? '', 'management');
  const action = segments.splice(managed ? 8 : segments.length - (segments.length % 2)).join('/');
  const resourceId = `/${segments.join('/')}`;
  const type = typeOfId(resourceId);
  const operation = `${type}/${action === '' ? (VERBS[String(entry.method)] ?? 'read') : `${action}/action`}`;
  const status = statusOf(entry, operation);
  const named = (value: string): Named => ({ value, localizedValue: value });
  return {
    eventTimestamp: String(entry.time),
    category: named('Administrative'),
    level: status === 'Failed' ? 'Error' : 'Informational',
    operationName: named(operation),
    status: named(status),
    caller: String(entry.caller ?? ''),
    correlationId: String(entry.correlationId ?? entry.operation ?? ''),
    httpRequest: { method: String(entry.method), clientIpAddress: String(entry.address ?? '') },
    subscriptionId: SUBSCRIPTION_ID,
    resourceGroupName: sameName(segments[2] ?? '', 'resourceGroups') ? (segments[3] ?? '') : '',
    resourceProviderName: named(type.replace(/\/.*/, '')),
    resourceType: named(type),
    resourceId,
  };
}

function statusOf({ status }: JsonObject, operation: string): string {
  if (typeof status !== 'number') return String(status);
  if (status >= 400) return 'Failed';
  return status === 202 || LONG_RUNNING.test(operation) ? 'Accepted' : 'Succeeded';
}
