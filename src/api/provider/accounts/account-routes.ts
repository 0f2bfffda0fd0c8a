/** Accounts and their regions. Each route validates its request before it starts an operation. */

import {
  applyCommand,
  demandWithinThroughputLimit,
  fenceAgainst,
  findRegion,
  servingRegions,
} from '../../../account/index.ts';
import type { HttpResponse } from '../../../runtime/index.ts';
import { badRequest, found } from '../http/errors.ts';
import { empty, list, ok } from '../http/exchange.ts';
import { object, objects, required, text } from '../http/fields.ts';
import { ACCOUNT, GROUP, NAMESPACE, SUBSCRIPTION, sameName } from '../http/paths.ts';
import type { Call, Route } from '../http/route.ts';
import type { AccountRecord } from '../store.ts';
import { LOCATIONS, locationNamed } from '../subscription/locations.ts';
import { demandAllowed } from '../subscription/policies.ts';
import {
  type AccountRequest,
  NEW_TABLE_ACCOUNT,
  readAccountRequest,
  readPriorities,
  regionNamed,
} from './account-request.ts';
import { accountResource } from './account-resource.ts';
import { apiLabelsOf, fillAccount, isRestoreMode, readAccountRestore } from './account-restore.ts';
import { applyPriorities, untilJoined, updateAccount } from './account-update.ts';
import { admitUnenforced } from './network-rules.ts';

/** The official client ignores the regions of an account called `localhost`. */
const ACCOUNT_NAME = /^(?!localhost$)(?=.{3,44}$)[a-z\d]+(-[a-z\d]+)*$/;
const KINDS = ['GlobalDocumentDB', 'MongoDB', 'Parse'];

export const ACCOUNT_ROUTES: readonly Route[] = [
  {
    method: 'HEAD',
    path: `${NAMESPACE}/databaseAccountNames/{account}`,
    run: ({ provider, param }) => empty(provider.accounts.find(param('account')) ? 200 : 404),
  },
  { method: 'GET', path: `${SUBSCRIPTION}${NAMESPACE}/databaseAccounts`, run: listAccounts },
  { method: 'GET', path: `${GROUP}${NAMESPACE}/databaseAccounts`, run: listAccounts },
  { method: 'GET', path: ACCOUNT, run: read },
  {
    method: 'PUT',
    path: ACCOUNT,
    check: checkPut,
    run: (call) => (recordOf(call) ? update(call) : create(call)),
  },
  { method: 'PATCH', path: ACCOUNT, run: update },
  { method: 'DELETE', path: ACCOUNT, run: remove },
  { method: 'POST', path: `${ACCOUNT}/failoverPriorityChange`, run: changePriorities },
  { method: 'POST', path: `${ACCOUNT}/offlineRegion`, run: takeOffline },
  { method: 'POST', path: `${ACCOUNT}/onlineRegion`, run: bringOnline },
  { method: 'GET', path: `${ACCOUNT}/availableLocations`, run: listAvailableLocations },
  ...['GET', 'POST', 'PUT', 'PATCH', 'DELETE'].flatMap((method): Route[] => [
    // Needs only the right `read`, because the NoSQL API checks the request's own signature.
    { method, path: `${ACCOUNT}/management/sql/{rest}`, right: 'read', ignoresLocks: true, run: manage },
    { method, path: `${ACCOUNT}/management/{rest}`, ignoresLocks: true, run: manage },
  ]),
];

function recordOf({ provider, param }: Call): AccountRecord | undefined {
  return provider.accounts.find(param('account'), param('group'));
}

function listAccounts(call: Call): HttpResponse {
  const records = call.provider.store.state.accounts.filter(
    ({ group, plan }) => sameName(group, call.param('group') || group) && !(plan && call.caller.isConfined),
  );
  return list(records.map((record) => accountResource(call, record)));
}

function read(call: Call): HttpResponse {
  const record = found(recordOf(call), `The account '${call.param('account')}'`, 'ResourceNotFound');
  return ok(accountResource(call, record));
}

function checkPut(call: Call): void {
  const record = recordOf(call);
  if (record === undefined) readCreation(call);
  else if (call.provider.accounts.hostedOf(record)) readUpdate(call);
}

function checkNetwork(call: Call): void {
  const name = 'isVirtualNetworkFilterEnabled';
  if (object(call.body(), 'properties')?.[name]) admitUnenforced(call, name);
}

function readNewAccount({ body }: Call): AccountRequest {
  const plain = readAccountRequest(body());
  const has = (capability: string) => plain.labels.capabilities?.includes(capability);
  const wanted = has('EnableTable') ? readAccountRequest(body(), NEW_TABLE_ACCOUNT) : plain;
  if (!has('EnableServerless')) return wanted;
  if ((wanted.regions?.length ?? 0) > 1)
    throw badRequest('More than one region is not supported for serverless accounts.');
  return { ...wanted, serverless: true };
}

function readCreation(call: Call) {
  const { accounts, options } = call.provider;
  const name = call.param('account');
  if (!ACCOUNT_NAME.test(name))
    throw badRequest("An account's name has 3 to 44 lower-case letters, digits and single inner hyphens.");
  const body = call.body();
  checkNetwork(call);
  const wanted = readNewAccount(call);
  const { multipleWriteRegions, consistency } = wanted;
  const regions = wanted.regions ?? [regionNamed(required(text, body, 'location'))];
  const kind = text(body, 'kind') ?? 'GlobalDocumentDB';
  if (!KINDS.includes(kind)) throw badRequest(`'kind' must be one of ${KINDS.join(', ')}.`);
  const location = locationNamed(text(body, 'location') ?? regions[0] ?? '').name;
  const account = {
    name,
    group: call.param('group'),
    location,
    kind,
    tags: {},
    capabilities: [],
    createdAt: new Date(options.runtime.nowMs()).toISOString(),
    ...wanted.labels,
  };
  demandAllowed(name, accounts.fencesOf(account), regions);
  for (const region of regions) options.demandRoom?.(region);
  const restore = readAccountRestore(call);
  const plan = { name, instanceId: options.runtime.uuid(), regions, multipleWriteRegions, consistency };
  return { account: { ...account, ...(restore && apiLabelsOf(restore)) }, plan, wanted, restore };
}

async function create(call: Call): Promise<HttpResponse> {
  const { accounts, operations, options } = call.provider;
  const { account, plan, wanted, restore } = readCreation(call);
  const record = await accounts.reserve(account, plan);
  const work = () =>
    accounts.create(record, async (hosted) => {
      await updateAccount(hosted, wanted, operations, options.runtime.nowMs());
      if (restore !== undefined) await fillAccount(call, hosted, restore);
    });
  return ok(accountResource(call, record), 200, await operations.start(call, [record.name], work));
}

async function update(call: Call): Promise<HttpResponse> {
  const { accounts, operations } = call.provider;
  const known = recordOf(call);
  if (known !== undefined && known.phase === undefined && !accounts.hostedOf(known)) {
    const release = operations.lock([known.name]);
    await accounts.restart(known).finally(release);
  }
  const { record, hosted } = call.account();
  const wanted = readUpdate(call);
  const headers = await operations.start(call, [record.name], async () => {
    await updateAccount(hosted, wanted, operations, call.provider.options.runtime.nowMs());
    await accounts.amend(record, wanted.labels);
  });
  return ok(accountResource(call, record), 200, headers);
}

function readUpdate(call: Call): AccountRequest {
  const { accounts } = call.provider;
  const { record, hosted } = call.account();
  const { state } = hosted.directory;
  const body = call.body();
  if ((text(body, 'kind') ?? record.kind) !== record.kind)
    throw badRequest("An account's kind cannot change.");
  if (isRestoreMode(object(body, 'properties')) && !isRestoreMode(record.settings))
    throw badRequest("'createMode: Restore' makes a new account, and this one exists.");
  checkNetwork(call);
  const wanted = readAccountRequest(body, state, record.settings ?? {});
  const { regions, totalThroughputLimit } = wanted;
  const limited = totalThroughputLimit === undefined ? state : { ...state, totalThroughputLimit };
  demandWithinThroughputLimit(limited, (regions ?? state.regions).length);
  const writer = state.regions[0]?.name ?? '';
  const added = regions?.filter((name) => !findRegion(state, name)) ?? [];
  demandAllowed(record.name, accounts.fencesOf(record), added);
  for (const region of added) call.provider.options.demandRoom?.(region);
  if (regions !== undefined && !wanted.multipleWriteRegions && regions[0] !== writer) {
    if (!regions.includes(writer))
      throw badRequest(`Cannot remove the write region '${writer}'; fail over first.`);
    if (state.automaticFailover && wanted.automaticFailover)
      throw badRequest('Turn automatic failover off to change the write region.');
  }
  return wanted;
}

async function remove(call: Call): Promise<HttpResponse> {
  const { accounts, operations } = call.provider;
  const record = recordOf(call);
  if (record === undefined) return empty();
  if (record.plan === undefined) throw badRequest("The server's default account cannot be deleted.");
  return operations.accept(call, [record.name], () => accounts.delete(record));
}

function changePriorities(call: Call): Promise<HttpResponse> {
  const { record, hosted } = call.account();
  const { state } = hosted.directory;
  const order = readPriorities(required(objects, call.body(), 'failoverPolicies'), state);
  const serving = servingRegions(state).map(({ name }) => name);
  if (order.some((name) => !findRegion(state, name)) || serving.some((name) => !order.includes(name)))
    throw badRequest(`The failover policies must list the account's regions: ${serving.join(', ')}.`);
  const [to = ''] = order;
  // A dry run on a copy of the state, so that a failover that would be refused throws before the operation
  // starts.
  if (!state.multipleWriteRegions && to !== serving[0]) applyCommand(state, { kind: 'beginHandover', to });
  return call.provider.operations.accept(call, [record.name], () => applyPriorities(hosted, order));
}

function regionOf(call: Call): string {
  const { state } = call.account().hosted.directory;
  const region = regionNamed(required(text, call.body(), 'region'), state);
  if (!findRegion(state, region)) throw badRequest(`The account has no region '${region}'.`);
  return region;
}

/**
 * Takes no lock: an operation that holds it while waiting for a lost region must not stop that region going
 * offline.
 */
function takeOffline(call: Call): Promise<HttpResponse> {
  const { directory, changes } = call.account().hosted;
  const region = regionOf(call);
  if (servingRegions(directory.state).every(({ name }) => name === region))
    throw badRequest('Cannot offline the only online region of an account.');
  return call.provider.operations.accept(call, [], () => changes.takeOffline(region));
}

function bringOnline(call: Call): Promise<HttpResponse> {
  const { operations } = call.provider;
  const { record, hosted } = call.account();
  const region = regionOf(call);
  return operations.accept(call, [record.name], async () => {
    await hosted.changes.bringOnline(region);
    await untilJoined(hosted, region, operations);
  });
}

function listAvailableLocations(call: Call): HttpResponse {
  const fences = call.provider.accounts.fencesOf(call.account().record);
  return list(
    LOCATIONS.map((location) => {
      const fence = fenceAgainst(fences, location.name);
      return { ...location, ...(fence && { deniedBy: fence.name }) };
    }),
  );
}

/** Forwards the rest of the path, with its escapes and query, to the account's management API. */
async function manage({ request, account }: Call): Promise<HttpResponse> {
  const prefix = new RegExp(`^(/+[^/]+){${ACCOUNT.split('/').length}}`);
  return account().hosted.manage({ ...request, target: request.target.replace(prefix, '') });
}
