/** What templates that Bicep compiles, as those of Azure's modules and of `azd`, ask of a deployment. */
import { expect, test } from 'vitest';
import { accountResourceId, groupId, SUBSCRIPTION_ID } from '../../../src/api/protocol/index.ts';
import {
  ACCOUNTS,
  account,
  bodyOf,
  DEPLOYMENTS,
  database,
  nested,
  OWN,
  output,
  resource,
  start,
} from './templates.ts';

const SUBSCRIPTION = `/subscriptions/${SUBSCRIPTION_ID}`;
const AT_SUBSCRIPTION = `${SUBSCRIPTION}/providers/Microsoft.Resources/deployments`;
const GROUPS = 'Microsoft.Resources/resourceGroups';
const symbolic = (resources, more = {}) => ({ languageVersion: '2.0', resources, ...more });

test('a resource whose condition is false needs no name and no scope', async () => {
  const { ask, deploy } = await start();
  const guarded = (condition) => {
    const vault = (name, more) =>
      resource('Microsoft.KeyVault/vaults', name, { existing: true, condition, ...more });
    const resources = {
      vault: vault("[parameters('key').vault]"),
      far: vault('far', { subscriptionId: 'other', resourceGroup: '' }),
      data: database('d', { dependsOn: ['vault', 'far'] }),
    };
    return bodyOf(symbolic(resources, { parameters: { key: { type: 'object', nullable: true } } }));
  };
  expect(await deploy(guarded("[not(empty(parameters('key')))]"))).toMatchObject({
    provisioningState: 'Succeeded',
    outputResources: [{ id: `${OWN}/sqlDatabases/d` }],
  });
  expect((await ask(`PUT ${DEPLOYMENTS}/d`, { body: guarded(true) })).body).toMatch(/no property .*'vault'/);
  const elsewhere = bodyOf({
    resources: [{ ...nested('m', {}), subscriptionId: 'x', resourceGroup: 'orrery' }],
  });
  expect((await ask(`PUT ${DEPLOYMENTS}/d`, { body: elsewhere })).body).toMatch(/only subscription/);
});

test('an account without `locations` has the region of its `location`, and may have a perimeter', async () => {
  const { read, deploy } = await start();
  const properties = { publicNetworkAccess: 'SecuredByPerimeter' };
  await deploy(bodyOf({ resources: [resource(ACCOUNTS, 'lone', { location: 'eastus', properties })] }));
  expect((await read(accountResourceId('lone'))).properties).toMatchObject({
    ...properties,
    locations: [{ locationName: 'East US' }],
  });
});

test('an empty resource group is the present one, and names may have hyphens', async () => {
  const { read, deploy } = await start();
  const named = (type, name, more = {}) =>
    resource(`${ACCOUNTS}/${type}`, `orrery/${name}`, {
      properties: { resource: { id: name.replace(/.*\//, ''), ...more } },
    });
  const schema = { columns: [{ name: 'k', type: 'int' }], partitionKeys: [{ name: 'k' }] };
  const resources = [
    named('tables', 'audit-log'),
    named('cassandraKeyspaces', 'shop-1'),
    named('cassandraKeyspaces/tables', 'shop-1/by-day', { schema }),
  ];
  const { error } = await deploy(
    bodyOf({ resources: [{ ...nested('m', { resources }), resourceGroup: '' }] }),
  );
  expect(error).toBeUndefined();
  expect((await read(`${OWN}/tables`)).value).toMatchObject([{ name: 'audit-log' }]);
  expect((await read(`${OWN}/cassandraKeyspaces/shop-1/tables/by-day`)).properties.resource).toMatchObject({
    schema,
  });
});

test('what a template reads of a skipped resource is unknown, and reaches no resource', async () => {
  const { read, deploy } = await start('--skip-foreign-resources');
  const endpoint = resource('Microsoft.Network/privateEndpoints', 'p');
  const outputs = {
    name: output('kept'),
    cards: output("[map(reference('endpoint').cards, lambda('c', lambdaVariables('c').id))]", 'array'),
    secret: output("[listSecrets('endpoint', '2024-01-01').first]"),
  };
  const telemetry = nested("[uniqueString(parameters('where'))]", {});
  const parameters = { where: { type: 'string' } };
  const where = { value: "[reference(resourceId('Microsoft.Network/virtualNetworks', 'n')).location]" };
  const network = nested('network', symbolic({ endpoint, telemetry }, { parameters, outputs }), { where });
  const ofNetwork = (name) => `[tryGet(reference('network').outputs, '${name}', 'value')]`;
  const grant = resource(`${ACCOUNTS}/sqlRoleAssignments`, 'orrery/r', {
    properties: { principalId: ofNetwork('secret'), roleDefinitionId: 'none', scope: OWN },
  });
  const data = (id) => database('kept', { properties: { resource: { id } } });
  const shown = { cards: output(ofNetwork('cards'), 'array') };
  const done = await deploy(
    bodyOf(symbolic({ network, grant, data: data(ofNetwork('name')) }, { outputs: shown })),
  );
  expect([done.provisioningState, done.outputs]).toEqual(['Succeeded', { cards: { type: 'Array' } }]);
  expect(done.diagnostics.map(({ target }) => target.replace(/.*\//, ''))).toEqual(['p', 'r']);
  expect((await read(`${OWN}/sqlDatabases`)).value).toMatchObject([{ name: 'kept' }]);
  const failed = await deploy(bodyOf(symbolic({ network, data: data(ofNetwork('secret')) })));
  expect(failed.error.message).toMatch(/'orrery\/kept': It needs a value of a resource that .* has skipped/);
});

test('a deployment to the subscription creates a group, and deploys into it', async () => {
  const { ask, read, deploy } = await start();
  const inner = {
    resources: [account('shop', { locations: [{ locationName: '[resourceGroup().location]' }] })],
    outputs: { id: output(`[resourceId('${ACCOUNTS}', 'shop')]`) },
  };
  const group = `subscriptionResourceId('${GROUPS}', 'rg')`;
  const module = { ...nested('module', inner), resourceGroup: 'rg', dependsOn: [`[${group}]`] };
  const moduleId = `extensionResourceId(${group}, 'Microsoft.Resources/deployments', 'module')`;
  const template = {
    resources: [module, resource(GROUPS, 'rg', { location: '[deployment().location]' })],
    outputs: { id: output(`[reference(${moduleId}, '2025-04-01').outputs.id.value]`) },
  };
  const body = { location: 'eastus', ...bodyOf(template) };
  const whatIf = async () =>
    (await ask(`POST ${AT_SUBSCRIPTION}/d/whatIf`, { body }))
      .json()
      .properties.changes.map((one) => one.changeType);
  expect(await whatIf()).toEqual(['Create', 'Create']);
  expect((await ask(`GET ${groupId('rg')}`)).status).toBe(404);

  const id = accountResourceId('shop', 'rg');
  expect((await deploy(body, 'd', AT_SUBSCRIPTION)).outputs.id.value).toBe(id);
  expect((await read(id)).location).toBe('East US');
  expect(await whatIf()).toEqual(['NoChange', 'NoChange']);
  expect((await read(AT_SUBSCRIPTION)).value).toMatchObject([{ name: 'd', location: 'eastus' }]);
  expect((await read(`${AT_SUBSCRIPTION}/d/operations`)).value).toHaveLength(2);

  for (const [wrong, expected] of [
    [bodyOf(template), /'location'/],
    [{ ...body, ...bodyOf({ outputs: { o: output('[resourceGroup().name]') } }) }, /has no resourceGroup/],
    [{ ...body, ...bodyOf({ resources: [{ ...nested('m', {}), resourceGroup: 'none' }] }) }, /GroupNotFound/],
    [{ ...body, ...bodyOf({ resources: [account('loose')] }) }, /InvalidResourceType/],
    [{ ...body, ...bodyOf({ resources: [resource(GROUPS, 'a!', { location: 'eastus' })] }) }, /group's name/],
  ])
    expect((await ask(`PUT ${AT_SUBSCRIPTION}/wrong`, { body: wrong })).body).toMatch(expected);
});

test("a group's template reaches the subscription through a module", async () => {
  const { ask, deploy } = await start();
  const groups = nested('groups', { resources: [resource(GROUPS, 'second', { location: 'westus' })] });
  await deploy(bodyOf({ resources: [{ ...groups, subscriptionId: SUBSCRIPTION_ID, location: 'westus' }] }));
  for (const id of [groupId('second'), `${AT_SUBSCRIPTION}/groups`])
    expect((await ask(`GET ${id}`)).status).toBe(200);
});

test("each API's roles name its own actions, also those that allow nothing here", async () => {
  const { ask, read } = await start();
  const define = async (api, action) => {
    const permissions = [{ dataActions: [`${ACCOUNTS}/${action}`] }];
    const body = { properties: { roleName: 'r', assignableScopes: [OWN], permissions } };
    return (await ask(`PUT ${OWN}/${api}RoleDefinitions/${api}`, { body })).status;
  };
  expect([await define('sql', 'sqlDatabases/*'), await define('table', 'tables/*')]).toEqual([200, 200]);
  expect([await define('sql', 'tables/*'), await define('table', 'sqlDatabases/*')]).toEqual([400, 400]);
  for (const api of ['sql', 'table'])
    expect((await read(`${OWN}/${api}RoleDefinitions`)).value.slice(2)).toMatchObject([{ name: api }]);
});

test('a filter by tag lists only the groups of one environment', async () => {
  const { ask, read } = await start();
  for (const name of ['dev', 'prod'])
    await ask(`PUT ${groupId(name)}`, { body: { location: 'westus', tags: { 'azd-env-name': name } } });
  const listed = async (filter) => {
    const { value, error } = await read(
      `${SUBSCRIPTION}/resourcegroups?$filter=${encodeURIComponent(filter)}`,
    );
    return error?.code ?? value.map(({ name }) => name);
  };
  expect(await listed("tagName eq 'azd-env-name' and tagValue eq 'dev'")).toEqual(['dev']);
  expect(await listed("tagname eq 'azd-env-name'")).toEqual(['dev', 'prod']);
  expect(await listed('')).toEqual(['orrery', 'dev', 'prod']);
  expect(await listed("managedBy eq 'me'")).toBe('BadRequest');
});
