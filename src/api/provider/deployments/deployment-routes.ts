/** Template deployments to a resource group or the subscription. Each begins with a dry run. */
import type { JsonObject } from '../../../base/index.ts';
import type { HttpResponse } from '../../../runtime/index.ts';
import { SUBSCRIPTION_ID } from '../../protocol/index.ts';
import { found } from '../http/errors.ts';
import { empty, list, ok } from '../http/exchange.ts';
import { DEPLOYMENT_TYPE, GROUP, isWithin, SUBSCRIPTION } from '../http/paths.ts';
import type { Call, Route } from '../http/route.ts';
import { readFilter } from '../resources/filter.ts';
import type { DeploymentRecord } from '../store.ts';
import { type DeploymentRequest, hashTemplate, readDeploymentRequest } from './deployment-request.ts';
import { showResults } from './deployments.ts';
import { scopeIdOf } from './scope-functions.ts';
import { parseDeploymentBody } from './syntax.ts';
import { TemplateRun } from './template-run.ts';
import { SECRECY } from './values.ts';
import { changeOf } from './what-if.ts';
import { Work } from './work.ts';

const SCOPED_ROUTES = [SUBSCRIPTION, GROUP].flatMap((scope): Route[] => {
  const deployments = `${scope}/providers/${DEPLOYMENT_TYPE}`;
  const path = `${deployments}/{deployment}`;
  return [
    { method: 'GET', path: deployments, run: listDeployments },
    { method: 'GET', path, run: (call) => ok(show(call)) },
    { method: 'HEAD', path, run: (call) => recordOf(call) && empty() },
    { method: 'PUT', path, run: deploy },
    {
      method: 'DELETE',
      path,
      run: ({ provider, id }) => provider.deployments.delete(id).then(() => empty()),
    },
    { method: 'POST', path: `${path}/validate`, run: validate },
    { method: 'POST', path: `${path}/whatIf`, run: whatIf },
    { method: 'GET', path: `${path}/operations`, run: listOperations },
    // The clients use this older path.
    { method: 'GET', path: `${scope}/deployments/{deployment}/operations`, run: listOperations },
  ];
});

export const DEPLOYMENT_ROUTES: readonly Route[] = [
  ...SCOPED_ROUTES,
  {
    method: 'POST',
    path: '/providers/Microsoft.Resources/calculateTemplateHash',
    right: 'read',
    run: ({ request }) => ok(hashTemplate(parseDeploymentBody(request.body))),
  },
];

function recordOf({ provider, param }: Call): DeploymentRecord {
  const scope = scopeIdOf(SUBSCRIPTION_ID, param('group'));
  const id = `${scope}/providers/${DEPLOYMENT_TYPE}/${param('deployment')}`;
  return found(
    provider.deployments.find(id),
    `The deployment '${param('deployment')}'`,
    'DeploymentNotFound',
  );
}

function show(call: Call, record = recordOf(call)): JsonObject {
  return call.provider.deployments.show(record, call.caller);
}

function listDeployments(call: Call): HttpResponse {
  const state = readFilter(call.query, ['provisioningstate eq']).get('provisioningstate eq');
  const records = call.provider.store.state.deployments.filter(({ id }) => isWithin(id, call.id));
  const shown = records.reverse().map((record) => show(call, record));
  return list(
    shown.filter(({ properties }) => state === undefined || Object(properties).provisioningState === state),
  );
}

function listOperations(call: Call): HttpResponse {
  const { id, operations } = recordOf(call);
  return list(
    operations.map((properties, at) => ({ id: `${id}/operations/${at}`, operationId: `${at}`, properties })),
  );
}

function runOf(call: Call, request: DeploymentRequest, isDry: boolean): TemplateRun {
  const { runtime } = call.provider.options;
  const work = new Work(runtime, isDry);
  return new TemplateRun(
    { call, work, correlationId: runtime.uuid(), requests: [], diagnostics: [], resourceCount: 0 },
    request,
  );
}

async function dryRun(call: Call): Promise<TemplateRun> {
  const run = runOf(call, readDeploymentRequest(call), true);
  await run.execute();
  return run;
}

async function deploy(call: Call): Promise<HttpResponse> {
  const { deployments, operations } = call.provider;
  const { request } = await dryRun(call);
  const isNew = deployments.find(request.id) === undefined;
  const finish = await deployments.begin(runOf(call, request, false));
  const running = show(call);
  const headers = await operations.start(call, [], finish);
  return ok(running, isNew ? 201 : 200, headers);
}

async function validate(call: Call): Promise<HttpResponse> {
  const { request, parameters, pass } = await dryRun(call);
  const properties = {
    provisioningState: 'Succeeded',
    mode: 'Incremental',
    templateHash: request.templateHash ?? null,
    parameters: showResults(parameters, SECRECY.none),
    validatedResources: pass.requests.map(({ id }) => ({ id })),
    ...(pass.diagnostics.length > 0 && { diagnostics: pass.diagnostics }),
  };
  return ok({ id: request.id, name: request.name, type: DEPLOYMENT_TYPE, properties });
}

async function whatIf(call: Call): Promise<HttpResponse> {
  const { pass } = await dryRun(call);
  const changes: JsonObject[] = [];
  for (const request of pass.requests) changes.push(await changeOf(pass, request));
  return ok({
    status: 'Succeeded',
    properties: { changes, ...(pass.diagnostics.length > 0 && { diagnostics: pass.diagnostics }) },
  });
}
