/** Policy definitions, and their assignments to the subscription or a resource group. */
import type { JsonObject } from '../../../base/index.ts';
import type { HttpResponse } from '../../../runtime/index.ts';
import { badRequest, found } from '../http/errors.ts';
import { empty, list, ok } from '../http/exchange.ts';
import { object, required } from '../http/fields.ts';
import { GROUP, SUBSCRIPTION, sameName } from '../http/paths.ts';
import type { Call, Route } from '../http/route.ts';
import { appliesTo, DEFINITIONS, fenceOf } from './policies.ts';

const DEFINITIONS_PATH = '/providers/Microsoft.Authorization/policyDefinitions';
const ASSIGNMENTS_PATH = '/providers/Microsoft.Authorization/policyAssignments';
const ASSIGNMENTS_MAX = 50;
const ASSIGNMENT_BYTES_MAX = 8192;

const DEFINITION_RESOURCES = DEFINITIONS.map(({ name, displayName, parameter }) => ({
  id: `${DEFINITIONS_PATH}/${name}`,
  name,
  type: 'Microsoft.Authorization/policyDefinitions',
  properties: { displayName, policyType: 'BuiltIn', parameters: { [parameter]: { type: 'Array' } } },
}));

export const POLICY_ROUTES: readonly Route[] = [
  ...['', SUBSCRIPTION].flatMap((scope) => [
    { method: 'GET', path: scope + DEFINITIONS_PATH, run: () => list(DEFINITION_RESOURCES) },
    { method: 'GET', path: `${scope}${DEFINITIONS_PATH}/{policy}`, run: readDefinition },
  ]),
  ...[SUBSCRIPTION, GROUP].flatMap((scope): Route[] => {
    const path = `${scope}${ASSIGNMENTS_PATH}/{policy}`;
    return [
      { method: 'GET', path: scope + ASSIGNMENTS_PATH, run: listAssignments },
      { method: 'GET', path, run: (call) => ok(found(find(call), call.id, 'PolicyAssignmentNotFound')) },
      // Policies restrict callers with the right `write`, so changing one needs `administer`.
      { method: 'PUT', path, right: 'administer', run: assign },
      { method: 'DELETE', path, right: 'administer', run: unassign },
    ];
  }),
];

function readDefinition({ param, id }: Call): HttpResponse {
  const definition = DEFINITION_RESOURCES.find(({ name }) => sameName(name, param('policy')));
  return ok(found(definition, id, 'PolicyDefinitionNotFound'));
}

function scopeOf({ id }: Call): string {
  return id.slice(0, id.indexOf(ASSIGNMENTS_PATH));
}

function listAssignments(call: Call): HttpResponse {
  const { policies } = call.provider.store.state;
  return list(policies.filter((one) => call.param('group') === '' || appliesTo(one, scopeOf(call))));
}

function find({ provider, id }: Call): JsonObject | undefined {
  return provider.store.state.policies.find((one) => sameName(String(one.id), id));
}

async function assign(call: Call): Promise<HttpResponse> {
  const name = call.param('policy');
  if (!/^(?!--)[\w .()-]{1,64}$/.test(name))
    throw badRequest("An assignment's name has at most 64 letters, digits, spaces and characters of _.()-");
  if (call.request.body.length > ASSIGNMENT_BYTES_MAX)
    throw badRequest(`An assignment has at most ${ASSIGNMENT_BYTES_MAX} bytes.`);
  const properties = {
    enforcementMode: 'Default',
    ...required(object, call.body(), 'properties'),
    scope: scopeOf(call),
  };
  const assignment = { id: call.id, name, type: 'Microsoft.Authorization/policyAssignments', properties };
  fenceOf(assignment);
  await replace(call, [assignment]);
  return ok(assignment, 201);
}

async function unassign(call: Call): Promise<HttpResponse> {
  const assignment = find(call);
  await replace(call, []);
  return assignment === undefined ? empty() : ok(assignment);
}

async function replace({ provider, id }: Call, assignments: readonly JsonObject[]): Promise<void> {
  await provider.store.update((draft) => {
    draft.policies = [...draft.policies.filter((one) => !sameName(String(one.id), id)), ...assignments];
    if (draft.policies.length > ASSIGNMENTS_MAX)
      throw badRequest(`At most ${ASSIGNMENTS_MAX} policies can be assigned.`);
  });
  await provider.accounts.applyFences();
}
