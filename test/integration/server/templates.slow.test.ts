/** Template deployments through the resource provider. */
import { readFileSync, writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { accountResourceId } from '../../../src/api/protocol/index.ts';
import { KEY, scratchFolders } from './managed-server.ts';
import {
  ACCOUNTS,
  account,
  bodyOf,
  DEPLOYMENTS,
  database,
  GROUP,
  nested,
  OWN,
  output,
  resource,
  start,
} from './templates.ts';

const SECRET = 'Hunter2-secret';
const newFolder = scratchFolders();

test.each([
  ['sql', 7],
  ['mongo', 3],
  ['cassandra', 3],
  ['gremlin', 3],
  ['table', 3],
])('the %s template deploys, and a second run changes nothing', async (api, count) => {
  const { ask, read, deploy } = await start();
  const file = readFileSync(
    new URL(`../../../conformance/external/az/templates/${api}.json`, import.meta.url),
    'utf8',
  );
  // As the Azure CLI sends it.
  const body = `{"properties": {"mode": "Incremental", template: // The file:\n/* "x" */${file}}}`;
  const whatIf = async () => (await ask(`POST ${DEPLOYMENTS}/d/whatIf`, { body })).json().properties.changes;
  const planned = await whatIf();
  expect(planned.map(({ changeType }) => changeType)).toEqual(Array(count).fill('Create'));

  const first = await deploy(body);
  expect(first.error).toBeUndefined();
  const hashOf = async (text) =>
    (await ask('POST /providers/Microsoft.Resources/calculateTemplateHash', { body: text })).json()
      .templateHash;
  expect(first.templateHash).toMatch(/^\d+$/);
  expect(await hashOf(`\n${file}`)).toBe(first.templateHash);
  expect(await hashOf(file.replace('"resources"', '"metadata": {}, "resources"'))).not.toBe(
    first.templateHash,
  );
  const id = accountResourceId(first.outputs.account.value);
  const snapshot = async () => [
    (await ask(`POST ${id}/listKeys`)).json(),
    await read(`${id}/management/account`),
    ...(await Promise.all(planned.map(({ resourceId }) => read(resourceId)))),
  ];
  const before = await snapshot();
  expect(before.filter(({ error, code }) => error || code)).toEqual([]);
  expect(await deploy(body)).toMatchObject({ provisioningState: 'Succeeded', outputs: first.outputs });
  expect(await snapshot()).toEqual(before);
  expect((await whatIf()).flatMap(({ delta }) => delta)).toEqual([]);
  if (api === 'sql') expect(first.outputs.key.value).toBe(before[0].primaryMasterKey);
  if (api === 'mongo') expect(first.outputs.connection.value).toMatch(/^mongodb:/);
});

test('a changed template changes the resource and keeps its items', async () => {
  const { ask, client, deploy } = await start();
  const withTtl = (defaultTtl) => {
    const properties = { resource: { id: 'c', partitionKey: { paths: ['/id'] }, defaultTtl, options: {} } };
    return bodyOf({
      resources: [
        database('d'),
        resource(`${ACCOUNTS}/sqlDatabases/containers`, 'orrery/d/c', { properties }),
      ],
    });
  };
  await deploy(withTtl(null));
  const options = { key: KEY, headers: { 'x-ms-documentdb-partitionkey': '["x"]' } };
  await client.ask('POST', '/dbs/d/colls/c/docs', { ...options, body: { id: 'x' } });
  const { changes } = (await ask(`POST ${DEPLOYMENTS}/d/whatIf`, { body: withTtl(600) })).json().properties;
  expect(changes).toMatchObject([
    { changeType: 'NoChange' },
    { changeType: 'Modify', delta: [{ path: 'properties.resource.defaultTtl', after: 600 }] },
  ]);
  await deploy(withTtl(600));
  expect((await ask(`GET ${OWN}/sqlDatabases/d/containers/c`)).json().properties.resource.defaultTtl).toBe(
    600,
  );
  expect((await client.ask('GET', '/dbs/d/colls/c/docs/x', options)).status).toBe(200);
});

test('expressions', async () => {
  const cases = [
    ["[format('{0}-{1:D3}-{{{2}}}', 'it''s', 7, true())]", "it's-007-{True}"],
    ['[[literal]', '[literal]'],
    ["[TOUPPER(substring(replace('a-b-c', '-', ''), 1, 2))]", 'BC'],
    ["[join(skip(split('a,b;c', createArray(',', ';')), 1), '+')]", 'b+c'],
    ["[if(and(true(), less(1, 2)), 'yes', div(1, 0))]", 'yes'],
    ["[variables('Squares')]", [1, 4, 9]],
    ["[union(json('{\"a\":{\"x\":1}}'), createObject('a', createObject('y', 2))).A]", { x: 1, y: 2 }],
    ['[union(range(1, 2), range(2, 2))]', [1, 2, 3]],
    ['[intersection(range(1, 3), range(2, 3))]', [2, 3]],
    ["[coalesce(tryGet(createObject(), 'a', 'b'), 'none')]", 'none'],
    [
      "[map(filter(range(0, 4), lambda('n', greater(lambdaVariables('n'), 1))), lambda('n', own.twice(lambdaVariables('n'))))]",
      [4, 6],
    ],
    ["[reduce(range(1, 4), 0, lambda('a', 'b', add(lambdaVariables('a'), lambdaVariables('b'))))]", 10],
    [
      "[items(toObject(createArray('b', 'a'), lambda('k', lambdaVariables('k'))))[0]]",
      { key: 'a', value: 'a' },
    ],
    ["[base64ToString(base64(padLeft(5, 3, '0')))]", '005'],
    [`[resourceId('g', '${ACCOUNTS}/tables', 'a', 't')]`, `${accountResourceId('a', 'g')}/tables/t`],
    [`[reference(resourceId('${ACCOUNTS}', 'orrery'), '2024-11-15', 'Full').kind]`, 'GlobalDocumentDB'],
    ['[concat(resourceGroup().location, deployment().name)]', 'westusd'],
    ["[uniqueString('a')]", expect.stringMatching(/^[a-z2-7]{13}$/)],
    ["[guid('a')]", expect.stringMatching(/^\w{8}-\w{4}-5\w{3}-\w{4}-\w{12}$/)],
    ['[utcNow()]', expect.stringMatching(/^\d{8}T\d{6}Z$/)],
    [{ "[toLower('K')]": "[contains(createObject('A', 1), 'a')]" }, { k: true }],
  ];
  const { deploy } = await start();
  const twice = {
    parameters: [{ name: 'n', type: 'int' }],
    output: output("[mul(2, parameters('n'))]", 'int'),
  };
  const input = "[mul(copyIndex('squares', 1), copyIndex('squares', 1))]";
  const { outputs } = await deploy(
    bodyOf({
      functions: [{ namespace: 'own', members: { twice } }],
      variables: { copy: [{ name: 'squares', count: 3, input }] },
      outputs: {
        all: output(
          cases.map(([expression]) => expression),
          'array',
        ),
      },
    }),
  );
  expect(outputs.all.value).toEqual(cases.map(([, expected]) => expected));
});

test('errors that a dry run can find are refused before anything changes', async () => {
  const { ask, read } = await start('--allowed-regions', 'West US');
  const after = (...more) => ({ resources: [database('first'), ...more] });
  const computing = (value, variables = {}) =>
    bodyOf({ ...after(), variables, outputs: { o: output(value) } });
  const declaring = (p, values) => bodyOf({ ...after(), parameters: { p } }, values);
  const doubling = Object.fromEntries(
    Array.from({ length: 40 }, (_, n) => [`v${n + 1}`, [`[variables('v${n}')]`, `[variables('v${n}')]`]]),
  );
  const link = { templateLink: { uri: 'http://127.0.0.1:1/t.json' } };
  for (const [body, expected] of [
    [computing("[if(true(), 'a', pickZones())]"), /function 'pickZones'/],
    [bodyOf(after(nested('m', { variables: { unused: '[listSecrets()]' } }))), /function 'listSecrets'/],
    [bodyOf(after(resource('Microsoft.Web/sites', 's'))), /type 'Microsoft.Web\/sites'/],
    [
      bodyOf(after(nested('m', { resources: [resource(`${ACCOUNTS}/services`, 'a/s')] }))),
      /services' is not/,
    ],
    [computing("[reference(resourceId('Microsoft.Web/sites', 's')).x]"), /type 'Microsoft.Web\/sites'/],
    [computing("[concat('a']"), /expression .* is not valid/],
    [computing("[variables('a')]", { a: "[variables('a')]" }), /depends on itself/],
    [computing('[createObject().constructor]'), /no property or index 'constructor'/],
    [declaring({ type: 'string' }, {}), /parameter 'p': It needs a value/],
    [declaring({ type: 'int', minValue: 400 }, { p: 1 }), /below its minValue/],
    [declaring({ type: 'int' }, { p: '1' }), /type Int/],
    [declaring({ type: 'string', allowedValues: ['a'] }, { p: 'b' }), /allowedValues/],
    [declaring({ type: 'int' }, { p: 1, q: 1 }), /no parameter 'q'/],
    [bodyOf(after(database('a', { dependsOn: ['b'] }), database('b', { dependsOn: ['a'] }))), /circular/],
    [bodyOf(after(database('a', { dependsOn: ['nothing'] }))), /'nothing'/],
    [bodyOf(after(database('first'))), /twice/],
    [bodyOf(after(account('far', { locations: [{ locationName: 'eastus' }] }))), /RequestDisallowedByPolicy/],
    [bodyOf(after(account('vault', { keyVaultKeyUri: 'k' }))), /keyVaultKeyUri/],
    [bodyOf(after(), {}, { mode: 'Complete' }), /'Complete'/],
    [bodyOf(after(), {}, link), /templateLink/],
    [bodyOf(after(resource('Microsoft.Resources/deployments', 'm', { properties: link }))), /templateLink/],
    [bodyOf(after(database('a', { copy: { name: 'c', count: 800 } }))), /at most 800 resources/],
    [computing("[variables('v40')]", { v0: 'x', ...doubling }), /exceeds 1 MiB/],
    [computing("[padLeft('', 2000000000)]"), /exceeds 1 MiB/],
    [computing("[map(range(0, 9999), lambda('a', length(range(0, 9999))))]"), /500000 steps/],
    [`{"properties":{"template":${'['.repeat(5000)}${']'.repeat(5000)}}}`, /nested over/],
  ]) {
    const response = await ask(`PUT ${DEPLOYMENTS}/d`, { body });
    expect(response.body).toMatch(expected);
    expect([400, 403]).toContain(response.status);
  }
  expect([await read(`${OWN}/sqlDatabases`), await read(DEPLOYMENTS)]).toEqual([
    { value: [] },
    { value: [] },
  ]);
});

test("a template has its caller's rights, and obeys locks", async () => {
  const { ask, read } = await start('--no-require-sign-in');
  const asOperator = (template) =>
    ask(`PUT ${DEPLOYMENTS}/d`, { token: '', peer: '127.0.0.1', body: bodyOf(template) });
  const level = { properties: { level: 'ReadOnly' } };
  const key = output(`[listKeys(resourceId('${ACCOUNTS}', 'orrery'), '2024-11-15').primaryMasterKey]`);
  expect((await asOperator({ resources: [database('a')], outputs: { key } })).status).toBe(401);
  expect(
    (await asOperator({ resources: [resource('Microsoft.Authorization/locks', 'l', level)] })).status,
  ).toBe(401);
  await ask(`PUT ${OWN}/providers/Microsoft.Authorization/locks/l`, { body: level });
  expect((await asOperator({ resources: [database('a')] })).json().error.code).toBe('ScopeLocked');
  expect(await read(`${OWN}/sqlDatabases`)).toEqual({ value: [] });
});

test('the first failure ends a deployment, and a false condition skips a resource', async () => {
  const { read, deploy } = await start();
  const skipped = resource('Microsoft.Web/sites', 's', { condition: false });
  const wrong = database('b', { dependsOn: ['s'], properties: { resource: { id: 'other' } } });
  const { provisioningState, error } = await deploy(
    bodyOf({ resources: [database('a'), skipped, wrong, database('c')] }),
  );
  expect([provisioningState, error.code]).toEqual(['Failed', 'DeploymentFailed']);
  expect(error.message).toMatch(/resource 'orrery\/b'.*must be 'b'/);
  expect((await read(`${OWN}/sqlDatabases`)).value).toMatchObject([{ name: 'a' }]);
  const { value } = await read(`${GROUP}/deployments/d/operations`);
  expect(value.map(({ properties }) => properties.provisioningState)).toEqual(['Succeeded', 'Failed']);
});

test('secure parameters and keys reach no file, and no reader', async () => {
  const data = newFolder();
  const server = await start('--data', data);
  const parameters = { secret: { type: 'securestring' } };
  const key = output(`[listKeys(resourceId('${ACCOUNTS}', 'orrery'), '2024-11-15').secondaryMasterKey]`);
  const inner = {
    parameters: { plain: { type: 'string' } },
    outputs: { key, echo: output("[toLower(parameters('plain'))]"), open: output('open') },
  };
  const passedOn = ['key', 'echo', 'open'].map((name) => [
    name,
    output(`[reference('m').outputs.${name}.value]`),
  ]);
  const template = {
    parameters,
    resources: [nested('m', inner, { plain: { value: "[parameters('secret')]" } })],
    outputs: { ...Object.fromEntries(passedOn), whole: output("[string(reference('m'))]") },
  };
  const body = bodyOf(template, { secret: SECRET });
  const { secondaryMasterKey } = (await server.ask(`POST ${OWN}/listKeys`)).json();
  const hidden = { type: 'String' };
  const open = { type: 'String', value: 'open' };
  expect((await server.deploy(body)).outputs).toEqual({
    key: { ...hidden, value: secondaryMasterKey },
    echo: hidden,
    whole: hidden,
    open,
  });
  const failing = account('shop', { locations: [{ locationName: "[parameters('secret')]" }] });
  const failed = await server.deploy(bodyOf({ parameters, resources: [failing] }, { secret: SECRET }), 'e');
  expect(failed.error.message).toMatch(/withheld/);
  const seen = [
    (await server.ask(`POST ${DEPLOYMENTS}/d/validate`, { body })).body,
    (await server.ask(`POST ${DEPLOYMENTS}/d/whatIf`, { body })).body,
    JSON.stringify(await server.read(DEPLOYMENTS, { token: '', peer: '127.0.0.1' })),
    ...['provider.json', 'audit.jsonl'].map((name) => readFileSync(`${data}/service/${name}`, 'utf8')),
    ...server.logged,
  ].join();
  expect(seen.toLowerCase()).not.toContain(SECRET.toLowerCase());
  expect(seen).not.toContain(secondaryMasterKey);
});

test('deployments outlast a restart, and a running one is then failed', async () => {
  const data = newFolder();
  const path = `${data}/service/provider.json`;
  const first = await start('--data', data);
  const done = await first.deploy(bodyOf({ outputs: { o: output('x') } }), 'done');
  const body = bodyOf({ resources: [account('shop')] });
  await first.ask(`PUT ${DEPLOYMENTS}/cut`, { body });
  const atCrash = JSON.parse(readFileSync(path, 'utf8'));
  expect((await first.ask(`PUT ${DEPLOYMENTS}/cut`, { body })).status).toBe(409);
  await first.close();
  writeFileSync(path, JSON.stringify(atCrash));

  const second = await start('--data', data);
  expect((await second.read(DEPLOYMENTS)).value).toMatchObject([
    { name: 'cut', properties: { provisioningState: 'Failed', error: { code: 'OperationInterrupted' } } },
    { name: 'done', properties: done },
  ]);
  expect((await second.deploy(body, 'cut')).provisioningState).toBe('Succeeded');
});
