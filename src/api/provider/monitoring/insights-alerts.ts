/** Azure Monitor's metric alerts and action groups. An alert is stored as a rule of its account. */
import { isDeepStrictEqual } from 'node:util';
import type { JsonObject } from '../../../base/index.ts';
import { type AlertRule, oneOf, parseAlertRule, parseWebhook } from '../../../monitor/index.ts';
import type { HttpResponse } from '../../../runtime/index.ts';
import { badRequest, found, ProviderError } from '../http/errors.ts';
import { empty, list, ok } from '../http/exchange.ts';
import { flag, integer, object, objects, required, tagMap, text, texts } from '../http/fields.ts';
import { GROUP, SUBSCRIPTION, sameName } from '../http/paths.ts';
import type { Call, Route } from '../http/route.ts';
import { INSIGHTS } from './insights-metrics.ts';
import { durationMs, isoTime } from './time-span.ts';

const ALERT = `${GROUP}${INSIGHTS}/metricAlerts/{name}`;
const ACTION_GROUP = `${GROUP}${INSIGHTS}/actionGroups/{name}`;
const ACTION_GROUP_TYPE = 'Microsoft.Insights/actionGroups';
const ACTION_GROUPS_MAX = 200;
const RESOURCE_CHARACTERS_MAX = 16_384;

export const INSIGHTS_ALERT_ROUTES: readonly Route[] = [
  ...[SUBSCRIPTION, GROUP].flatMap((scope): Route[] => [
    {
      method: 'GET',
      path: `${scope}${INSIGHTS}/metricAlerts`,
      run: (call) =>
        list(
          allAlerts(call)
            .map(({ resource }) => resource)
            .filter(isInGroup(call)),
        ),
    },
    {
      method: 'GET',
      path: `${scope}${INSIGHTS}/actionGroups`,
      run: (call) => list(allActionGroups(call).filter(isInGroup(call))),
    },
  ]),
  { method: 'GET', path: ALERT, run: (call) => ok(alertOf(call).resource) },
  { method: 'PUT', path: ALERT, run: (call) => putAlert(call, call.body()) },
  { method: 'PATCH', path: ALERT, run: (call) => putAlert(call, patched(call, alertOf(call).resource)) },
  { method: 'DELETE', path: ALERT, run: deleteAlert },
  { method: 'GET', path: `${ALERT}/status`, run: alertStatus },
  { method: 'GET', path: ACTION_GROUP, run: (call) => ok(actionGroupOf(call)) },
  { method: 'PUT', path: ACTION_GROUP, run: (call) => putActionGroup(call, call.body()) },
  {
    method: 'PATCH',
    path: ACTION_GROUP,
    run: (call) => putActionGroup(call, patched(call, actionGroupOf(call))),
  },
  { method: 'DELETE', path: ACTION_GROUP, run: deleteActionGroup },
];

/**
 * Deletes the alerts of the resource group that the path names. Call it after the group's action groups are
 * deleted.
 */
export async function deleteAlertsOfGroup(call: Call): Promise<void> {
  for (const { alerts, rule, resource } of allAlerts(call)) {
    if (isInGroup(call)(resource)) await alerts.delete(rule.name);
  }
  await updateWebhooks(call);
}

/** Matches everything if the path names no resource group. */
function isInGroup({ param }: Call): (resource: JsonObject) => boolean {
  return ({ id }) => param('group') === '' || sameName(String(id).split('/')[4] ?? '', param('group'));
}

function patched(call: Call, old: JsonObject): JsonObject {
  const body = call.body();
  return { ...old, ...body, properties: { ...object(old, 'properties'), ...object(body, 'properties') } };
}

function resourceOf({ id, param }: Call, type: string, body: JsonObject) {
  const properties = required(object, body, 'properties');
  if (JSON.stringify(properties).length > RESOURCE_CHARACTERS_MAX)
    throw badRequest('The properties exceed 16 KiB.');
  return { id, name: param('name'), type, location: 'global', tags: tagMap(body, 'tags') ?? {}, properties };
}

function allAlerts({ provider }: Call) {
  return provider.accounts.running().flatMap(({ hosted }) => {
    const { alerts } = hosted.monitor;
    return alerts.rules.flatMap((rule) =>
      rule.resource ? { hosted, alerts, rule, resource: rule.resource } : [],
    );
  });
}

function findAlert(call: Call) {
  return allAlerts(call).find(
    ({ rule, resource }) => sameName(rule.name, call.param('name')) && isInGroup(call)(resource),
  );
}

function alertOf(call: Call) {
  return found(findAlert(call), `The alert '${call.param('name')}'`, 'ResourceNotFound');
}

async function putAlert(call: Call, body: JsonObject): Promise<HttpResponse> {
  const resource = resourceOf(call, 'Microsoft.Insights/metricAlerts', body);
  const { properties } = resource;
  const [scope = '', ...others] = required(texts, properties, 'scopes');
  const monitor = call.provider.accounts.running().find(({ id }) => sameName(id, scope))?.hosted.monitor;
  if (monitor === undefined || others.length > 0) throw badRequest("'scopes' must name one running account.");
  const missing = actionGroupIds(resource).find((id) => findActionGroup(call, id) === undefined);
  if (missing !== undefined) throw badRequest(`The action group '${missing}' does not exist.`);
  const old = findAlert(call);
  if (isDeepStrictEqual(old?.resource, resource)) return ok(resource);
  const rule = parseAlertRule(old?.rule.name ?? resource.name, {
    enabled: flag(properties, 'enabled') ?? true,
    severity: integer(properties, 'severity') ?? 3,
    windowSeconds: durationMs(text(properties, 'windowSize') ?? 'PT5M') / 1000,
    conditions: required(objects, object(properties, 'criteria'), 'allOf').map(conditionOf),
  });
  if (monitor.alerts.rules.some((one) => one.name === rule.name && one !== old?.rule))
    throw new ProviderError(409, 'Conflict', `The account already has an alert named '${rule.name}'.`);
  await monitor.alerts.put({ ...rule, webhooks: webhooksOf(call, resource), resource });
  if (old !== undefined && old.alerts !== monitor.alerts) await old.alerts.delete(rule.name);
  return ok(resource);
}

function conditionOf(criterion: JsonObject): JsonObject {
  if (criterion.criterionType === 'DynamicThresholdCriterion')
    throw badRequest('Only static thresholds are supported.');
  const dimensionsWith = (operator: string) =>
    (objects(criterion, 'dimensions') ?? [])
      .filter((one) => oneOf(['Include', 'Exclude'], one.operator, 'dimension operator') === operator)
      .map((one) => [required(text, one, 'name'), required(texts, one, 'values')]);
  return {
    metric: required(text, criterion, 'metricName'),
    aggregation: criterion.timeAggregation ?? null,
    operator: required(text, criterion, 'operator'),
    threshold: criterion.threshold ?? null,
    dimensions: Object.fromEntries(dimensionsWith('Include')),
    excluded: Object.fromEntries(dimensionsWith('Exclude')),
  };
}

async function deleteAlert(call: Call): Promise<HttpResponse> {
  const old = findAlert(call);
  return empty((await old?.alerts.delete(old.rule.name)) ? 200 : 204);
}

async function alertStatus(call: Call): Promise<HttpResponse> {
  const { hosted, alerts, rule } = alertOf(call);
  await hosted.monitor.refresh();
  await alerts.evaluate();
  const properties = {
    status: rule.state === 'firing' ? 'Unhealthy' : 'Healthy',
    timestamp: isoTime(rule.since),
  };
  return list([
    { id: `${call.id}/default`, name: 'default', type: 'Microsoft.Insights/metricAlerts/status', properties },
  ]);
}

function allActionGroups({ provider }: Call): JsonObject[] {
  return Object.values(provider.store.state.extensions).filter(({ type }) => type === ACTION_GROUP_TYPE);
}

function findActionGroup(call: Call, wanted = call.id): JsonObject | undefined {
  return allActionGroups(call).find(({ id }) => sameName(String(id), wanted));
}

function actionGroupOf(call: Call): JsonObject {
  return found(findActionGroup(call), `The action group '${call.param('name')}'`, 'ResourceNotFound');
}

function actionGroupIds(alert: JsonObject): string[] {
  return (objects(object(alert, 'properties'), 'actions') ?? []).map((action) =>
    required(text, action, 'actionGroupId'),
  );
}

/** The webhooks of an action group; none if it is missing or disabled. */
function receiversOf(group: JsonObject | undefined): string[] {
  const properties = object(group, 'properties');
  const urls = (objects(properties, 'webhookReceivers') ?? []).map(({ serviceUri }) =>
    parseWebhook(serviceUri),
  );
  return flag(properties, 'enabled') === false ? [] : urls;
}

function webhooksOf(call: Call, alert: JsonObject): AlertRule['webhooks'] {
  return [...new Set(actionGroupIds(alert).flatMap((id) => receiversOf(findActionGroup(call, id))))];
}

async function updateWebhooks(call: Call): Promise<void> {
  for (const { alerts, rule, resource } of allAlerts(call)) {
    const webhooks = webhooksOf(call, resource);
    if (String(webhooks) !== String(rule.webhooks)) await alerts.put({ ...rule, webhooks });
  }
}

async function putActionGroup(call: Call, body: JsonObject): Promise<HttpResponse> {
  const resource = resourceOf(call, ACTION_GROUP_TYPE, body);
  if (receiversOf(resource).length > 10) throw badRequest('An action group has at most 10 webhooks.');
  for (const name of Object.keys(resource.properties)) {
    if (
      name.endsWith('Receivers') &&
      name !== 'webhookReceivers' &&
      objects(resource.properties, name)?.length
    )
      throw badRequest(`'${name}' are not supported; use webhookReceivers.`);
  }
  const isNew = findActionGroup(call) === undefined;
  if (isNew && allActionGroups(call).length >= ACTION_GROUPS_MAX)
    throw badRequest(`A server has at most ${ACTION_GROUPS_MAX} action groups.`);
  await call.provider.store.update(({ extensions }) => {
    extensions[call.id.toLowerCase()] = resource;
  });
  await updateWebhooks(call);
  return ok(resource, isNew ? 201 : 200);
}

async function deleteActionGroup(call: Call): Promise<HttpResponse> {
  if (findActionGroup(call) === undefined) return empty();
  await call.provider.store.update(({ extensions }) => delete extensions[call.id.toLowerCase()]);
  await updateWebhooks(call);
  return empty(200);
}
