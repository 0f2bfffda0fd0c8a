/** The template functions that depend on where a deployment runs, and those that build resource ids. */
import type { Json, JsonObject } from '../../../base/index.ts';
import { SUBSCRIPTION_ID } from '../../protocol/index.ts';
import { GROUP_TYPE, sameName } from '../http/paths.ts';
import type { Call } from '../http/route.ts';
import { asString, invalid } from './values.ts';

export interface Scope {
  readonly call: Call;
  /** Empty in a deployment to the subscription. */
  readonly group: string;
  /** Only a deployment to the subscription has one. */
  readonly location: string | undefined;
  /** Reads a resource group, which a dry run may only have planned. */
  readonly readGroup: (name: string) => Promise<Json>;
  /** The deployment's name. */
  readonly name: string;
  readonly template: JsonObject;
}

const SUBSCRIPTION = `/subscriptions/${SUBSCRIPTION_ID}`;
const ID_LENGTH_MAX = 2048;

/** By lower-case name. */
export const SCOPE_FUNCTIONS = new Map<string, (scope: Scope, args: readonly Json[]) => Json | Promise<Json>>(
  [
    [
      'resourcegroup',
      ({ group, readGroup }) => {
        if (group === '') throw invalid('A deployment to the subscription has no resourceGroup().');
        return readGroup(group);
      },
    ],
    ['subscription', ({ call }) => call.provider.send(call, { method: 'GET', id: SUBSCRIPTION })],
    ['tenant', () => ({ id: '/tenants/adfs', tenantId: 'adfs' })],
    ['deployer', ({ call }) => ({ objectId: call.caller.name, tenantId: 'adfs' })],
    ['environment', ({ call }) => ({ name: 'Orrery', resourceManager: call.url.href })],
    [
      'deployment',
      ({ name, location, template: { contentVersion = null, metadata = {} } }) => ({
        name,
        ...(location && { location }),
        properties: { mode: 'Incremental', template: { contentVersion, metadata } },
      }),
    ],
    ['newguid', ({ call }) => call.provider.options.runtime.uuid()],
    [
      'utcnow',
      ({ call }, [form]) =>
        formatTime(call.provider.options.runtime.nowMs(), asString(form ?? 'yyyyMMddTHHmmssZ')),
    ],
    [
      'resourceid',
      ({ group }, args) =>
        idFrom(args, (before) =>
          // At the subscription, a single argument before the type is a subscription.
          group === '' && before.length < 2
            ? scopeIdOf(before[0] ?? SUBSCRIPTION_ID, '')
            : scopeIdOf(before.at(-2) ?? SUBSCRIPTION_ID, before.at(-1) ?? group),
        ),
    ],
    ['subscriptionresourceid', (_, args) => idFrom(args, ([id = SUBSCRIPTION_ID]) => `/subscriptions/${id}`)],
    ['tenantresourceid', (_, args) => idFrom(args, () => '')],
    ['extensionresourceid', (_, [scope, ...args]) => idFrom(args, () => asString(scope))],
  ],
);

/** The id of a resource group, or of the subscription if `group` is empty. */
export function scopeIdOf(subscription: string, group: string): string {
  return `/subscriptions/${subscription}${group && `/resourceGroups/${group}`}`;
}

/** `type` and `name` have a segment for each level, and `type` begins with its namespace. */
export function resourceIdOf(scope: string, type: string, name: string): string {
  if ((scope + type + name).length > ID_LENGTH_MAX)
    throw invalid(`A resource id has over ${ID_LENGTH_MAX} characters.`);
  const [namespace, ...kinds] = type.replace(/\/$/, '').split('/');
  const names = name.split('/');
  if (kinds.length !== names.length || names.includes('') || /\p{Cs}/u.test(scope + type + name))
    throw invalid(`The name '${name}' must have ${kinds.length} segments for the type '${type}'.`);
  if (sameName(type, GROUP_TYPE)) return `${scope.split('/', 3).join('/')}/resourceGroups/${name}`;
  return `${scope}/providers/${namespace}/${kinds.map((kind, at) => `${kind}/${names[at]}`).join('/')}`;
}

/** The type is the first argument with a slash. Those before it name the scope. */
function idFrom(args: readonly Json[], scopeOf: (before: readonly string[]) => string): string {
  const texts = args.map(asString);
  const at = texts.findIndex((text) => text.includes('/'));
  if (at < 0) throw invalid('A resource id needs a type, such as Microsoft.DocumentDB/databaseAccounts.');
  return resourceIdOf(scopeOf(texts.slice(0, at)), texts[at] ?? '', texts.slice(at + 1).join('/'));
}

function formatTime(ms: number, form: string): string {
  const time = new Date(ms).toISOString();
  if (/^o$/i.test(form)) return time.replace('Z', '0000Z');
  const starts: Record<string, number> = { yyyy: 0, yy: 2, MM: 5, dd: 8, HH: 11, mm: 14, ss: 17, fff: 20 };
  const standard: Record<string, string> = {
    u: 'yyyy-MM-dd HH:mm:ssZ',
    s: 'yyyy-MM-ddTHH:mm:ss',
    d: 'MM/dd/yyyy',
  };
  const pattern = form.length === 1 ? (standard[form] ?? 'y') : form;
  return pattern.replaceAll(/([yMdHhmsf])\1*/g, (field) => {
    const start = starts[field];
    if (start === undefined) throw invalid(`utcNow() does not support the format '${form}'.`);
    return time.slice(start, start + field.length);
  });
}
