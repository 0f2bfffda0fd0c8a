/** Reads a deployment request, and refuses the errors that can be found without evaluating its template. */
import { createHash } from 'node:crypto';
import { isJsonObject, type Json, type JsonObject } from '../../../base/index.ts';
import { object, required, tagMap, text } from '../http/fields.ts';
import { sameName } from '../http/paths.ts';
import type { Call } from '../http/route.ts';
import { EVALUATOR_FUNCTIONS, ownFunctionsOf } from './evaluator.ts';
import { pureFunction } from './functions.ts';
import { SCOPE_FUNCTIONS } from './scope-functions.ts';
import { functionsCalledBy, parseDeploymentBody, parseString } from './syntax.ts';
import { asObject, invalid, memberOf, SECRECY, type Tracked } from './values.ts';

export interface DeploymentRequest {
  readonly id: string;
  readonly name: string;
  /** Empty in a deployment to the subscription. */
  readonly group: string;
  /** Only a deployment to the subscription has one. */
  readonly location: string | undefined;
  readonly template: JsonObject;
  /** A nested deployment has none. */
  readonly templateHash?: string;
  /** The given parameters, by lower-case name. */
  readonly given: ReadonlyMap<string, Tracked>;
  readonly tags: JsonObject;
}

/** By lower-case name of a template function: the account action that it calls. */
export const LIST_ACTIONS = new Map([
  ['listkeys', 'listKeys'],
  ['listconnectionstrings', 'listConnectionStrings'],
  ['listreadonlykeys', 'readonlykeys'],
]);
const FUNCTIONS = new Set([
  ...EVALUATOR_FUNCTIONS,
  ...SCOPE_FUNCTIONS.keys(),
  ...LIST_ACTIONS.keys(),
  ...['reference', 'listoutputswithsecurevalues'],
]);
const PROSE = ['metadata', 'comments'];
const DECLARATIONS_MAX = 256;

export function readDeploymentRequest(call: Call): DeploymentRequest {
  const name = call.param('deployment');
  checkDeploymentName(name);
  const body = parseDeploymentBody(call.request.body);
  const properties = required(object, body, 'properties');
  const template = templateOf(properties);
  checkFunctions(template, new Map(), call.provider.options.settings?.skipForeignResources === true);
  const given = Object.entries(object(properties, 'parameters') ?? {}).map(
    ([key, entry]) =>
      [key.toLowerCase(), { value: readParameter(key, entry), secrecy: SECRECY.none }] as const,
  );
  const id = call.id.replace(/(\/deployments\/[^/]+)\/(validate|whatIf)$/, '$1');
  return {
    id,
    name,
    group: call.param('group'),
    location: call.param('group') === '' ? required(text, body, 'location') : undefined,
    template,
    templateHash: hashTemplate(template).templateHash,
    given: new Map(given),
    tags: tagMap(body, 'tags') ?? {},
  };
}

/** `azd` skips a deployment if the last one shows the same hash. As in Azure, it is a decimal of 64 bits. */
export function hashTemplate(template: JsonObject): { minifiedTemplate: string; templateHash: string } {
  const minifiedTemplate = JSON.stringify(template);
  const digest = createHash('sha256').update(minifiedTemplate).digest();
  return { minifiedTemplate, templateHash: String(digest.readBigUInt64BE()) };
}

export function checkDeploymentName(name: string): void {
  if (!/^[\w.()-]{1,64}$/.test(name))
    throw invalid("A deployment's name has at most 64 letters, digits and characters of _.()-");
}

/** The inline template of a deployment's properties. */
export function templateOf(properties: JsonObject): JsonObject {
  const link = ['templateLink', 'parametersLink'].find((name) => memberOf(properties, name));
  if (link !== undefined)
    throw invalid(`'${link}' is not supported: the server fetches nothing. Send it inline.`);
  if (memberOf(properties, 'onErrorDeployment')) throw invalid("'onErrorDeployment' is not supported.");
  const mode = text(properties, 'mode') ?? 'Incremental';
  if (!sameName(mode, 'Incremental')) throw invalid(`The mode '${mode}' is not supported; use Incremental.`);
  const template = required(object, properties, 'template');
  if (typeof template.resources !== 'object' || template.resources === null)
    throw invalid("The template lacks 'resources'.");
  for (const section of ['parameters', 'variables', 'outputs']) {
    if (Object.keys(object(template, section) ?? {}).length > DECLARATIONS_MAX)
      throw invalid(`A template has at most ${DECLARATIONS_MAX} ${section}.`);
  }
  return template;
}

export function readParameter(name: string, entry: Json): Json {
  const value = memberOf(asObject(entry), 'value');
  if (value === undefined)
    throw invalid(`The parameter '${name}' needs a 'value'. Key Vault references are not supported.`);
  return value;
}

/**
 * Refuses unknown functions anywhere in a template, even in branches and nested templates that evaluation may
 * skip. `isAnyList` admits the `list…` functions of other providers.
 */
function checkFunctions(value: Json, own: ReadonlyMap<string, Json>, isAnyList: boolean): void {
  if (typeof value === 'string') {
    const isKnown = (name: string) =>
      FUNCTIONS.has(name) ||
      own.has(name) ||
      pureFunction(name) !== undefined ||
      (isAnyList && name.startsWith('list'));
    const unknown = functionsCalledBy(parseString(value)).find((name) => !isKnown(name.toLowerCase()));
    if (unknown !== undefined) throw invalid(`The template function '${unknown}' is not supported.`);
  } else if (Array.isArray(value)) {
    for (const element of value) checkFunctions(element, own, isAnyList);
  } else if (isJsonObject(value)) {
    const inner = value.resources && value.functions ? ownFunctionsOf(value) : own;
    for (const [name, member] of Object.entries(value)) {
      if (!PROSE.includes(name)) checkFunctions([name, member], inner, isAnyList);
    }
  }
}
