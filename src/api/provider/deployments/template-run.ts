/**
 * Runs one Azure Resource Manager template, for real or as a dry run. It deploys the resources one at a time,
 * each after its dependencies, and then computes the outputs.
 */
import { isJsonObject, type Json, type JsonObject } from '../../../base/index.ts';
import { groupId } from '../../protocol/index.ts';
import { ProviderError } from '../http/errors.ts';
import { DEPLOYMENT_TYPE, GROUP_TYPE, sameName, typeOfId } from '../http/paths.ts';
import type { Call, InnerRequest } from '../http/route.ts';
import { checkValue, readDeclaration } from './declarations.ts';
import {
  checkDeploymentName,
  type DeploymentRequest,
  LIST_ACTIONS,
  readParameter,
  templateOf,
} from './deployment-request.ts';
import { Evaluator, type Frame, TOP } from './evaluator.ts';
import { demandKnown, demandKnownType, grantsToSkipped, isForeign } from './foreign-resources.ts';
import { SCOPE_FUNCTIONS } from './scope-functions.ts';
import { expandResources, loopNamesOf, type Resource } from './template-resources.ts';
import {
  asArray,
  asBool,
  asObject,
  asString,
  demandSize,
  invalid,
  markSecret,
  measure,
  memberOf,
  type Result,
  SECRECY,
  type Tracked,
  UNKNOWN,
  within,
} from './values.ts';
import type { Work } from './work.ts';

/** What a template shares with its nested ones. */
export interface Pass {
  readonly call: Call;
  readonly work: Work;
  readonly correlationId: string;
  /** The requests for resources so far. A dry run sends none of them. */
  readonly requests: InnerRequest[];
  /** A warning for each resource that `--skip-foreign-resources` has left out. */
  readonly diagnostics: JsonObject[];
  resourceCount: number;
}

/**
 * The result of deploying a resource. It is skipped if its condition is false. Only a nested deployment has
 * outputs.
 */
type Outcome = { readonly isSkipped: boolean; readonly outputs?: ReadonlyMap<string, Result> };

const RESOURCES_MAX = 800;
const BODY_FIELDS = ['location', 'kind', 'tags', 'identity', 'properties'];

export class TemplateRun {
  readonly pass: Pass;
  readonly request: DeploymentRequest;
  readonly parameters = new Map<string, Result>();
  readonly outputs = new Map<string, Result>();
  /** The resources that were tried, in order. Only the last can have an error. */
  readonly steps: { readonly id: string; error?: JsonObject }[] = [];
  readonly #evaluator: Evaluator;
  readonly #frame: Frame;
  readonly #loopNames: Set<string>;
  /** By alias. Undefined until all ids are known. */
  #resources: Map<string, Resource[]> | undefined;
  /** Undefined while a resource waits for its dependencies. */
  readonly #outcomes = new Map<Resource, Outcome | undefined>();

  /** `outer` is the parent's scope, for a nested template that has no scope of its own. */
  constructor(pass: Pass, request: DeploymentRequest, outer?: { evaluator: Evaluator; frame: Frame }) {
    this.pass = pass;
    this.request = request;
    const { template, given } = request;
    const host = (name: string, args: readonly Json[]) => this.#host(name, args);
    this.#evaluator = outer?.evaluator ?? new Evaluator({ work: pass.work, template, given, host });
    this.#frame = outer?.frame ?? TOP;
    this.#loopNames = loopNamesOf(template.resources ?? null);
    if (outer === undefined) return;
    if (given.size > 0 || Object.keys(asObject(template.parameters ?? {})).length > 0)
      throw invalid(
        "A nested template with parameters needs expressionEvaluationOptions with the scope 'inner'.",
      );
  }

  async execute(): Promise<void> {
    const { template, group } = this.request;
    await this.#bindParameters();
    const count = (definition: JsonObject) => {
      if (++this.pass.resourceCount > RESOURCES_MAX)
        throw invalid(`A deployment has at most ${RESOURCES_MAX} resources.`);
      return this.pass.work.step(measure(definition).characters);
    };
    let resources: Resource[] = [];
    await this.pass.work.track(async () => {
      resources = await expandResources(
        { evaluator: this.#evaluator, frame: this.#frame, group, count },
        template.resources ?? null,
      );
      return null;
    });
    const byAlias = new Map<string, Resource[]>();
    for (const resource of resources) {
      for (const alias of new Set(resource.aliases))
        byAlias.set(alias, [...(byAlias.get(alias) ?? []), resource]);
    }
    this.#resources = byAlias;
    for (const resource of resources) await this.#ensure(resource);
    for (const [name, declared] of Object.entries(asObject(template.outputs ?? {})))
      await within(`output '${name}'`, () => this.#output(name, asObject(declared)));
    demandSize(measure([...this.outputs.values()].map(({ value }) => value)).characters);
  }

  async #bindParameters(): Promise<void> {
    const { template, given } = this.request;
    const declared = asObject(template.parameters ?? {});
    const names = new Set(Object.keys(declared).map((name) => name.toLowerCase()));
    const extra = [...given.keys()].find((name) => !names.has(name));
    if (extra !== undefined) throw invalid(`The template has no parameter '${extra}'.`);
    let characters = 0;
    for (const name of Object.keys(declared)) {
      const tracked = await this.#evaluator.parameter(name);
      characters += measure(tracked.value).characters;
      demandSize(characters);
      this.parameters.set(name, { ...tracked, type: readDeclaration(template, declared[name]).type });
    }
  }

  async #output(name: string, declared: JsonObject): Promise<void> {
    const { work } = this.pass;
    const { condition = true, copy, value = null, ...fields } = declared;
    await work.step(measure(this.request.template.definitions ?? null).characters / 10);
    const declaration = readDeclaration(this.request.template, fields);
    const isWanted = (await work.track(() => this.#evaluator.evaluate(condition))).value;
    if (isWanted !== UNKNOWN && !asBool(isWanted)) return;
    const tracked = await work.track(async () => {
      if (isWanted === UNKNOWN) return UNKNOWN;
      const result = await (copy
        ? this.#evaluator.copies(asObject(copy), this.#frame)
        : this.#evaluator.evaluate(value, this.#frame));
      if (result !== null) checkValue(declaration, result);
      if (declaration.isSecure && !work.isDry) work.raise(SECRECY.secure);
      return result;
    });
    this.outputs.set(name, { ...tracked, type: declaration.type });
  }

  async #ensure(resource: Resource): Promise<Outcome> {
    if (!this.#outcomes.has(resource)) {
      this.#outcomes.set(resource, undefined);
      this.#outcomes.set(resource, await within(`resource '${resource.name}'`, () => this.#deploy(resource)));
    }
    const outcome = this.#outcomes.get(resource);
    if (outcome === undefined) throw invalid(`The resource '${resource.name}' is in a circular dependency.`);
    return outcome;
  }

  #field({ definition, frame }: Resource, name: string): Promise<Json> {
    return this.#evaluator.evaluate(memberOf(definition, name) ?? null, frame);
  }

  async #deploy(resource: Resource): Promise<Outcome> {
    const { id, type, definition } = resource;
    const { work } = this.pass;
    const condition = (await work.track(() => this.#field(resource, 'condition'))).value ?? true;
    if (condition !== UNKNOWN && !asBool(condition)) return { isSkipped: true };
    if (definition.existing !== true && this.#skips(id))
      return this.#skip(id, `The resource type '${type}' is not supported`);
    if (definition.existing !== true) demandKnownType(id, type);
    await work.track(async () => {
      const names = (await this.#field(resource, 'dependsOn')) ?? [];
      for (const name of names === UNKNOWN ? [] : asArray(names))
        await this.#dependOn(asString(name), resource);
      return null;
    });
    if (definition.existing === true) return { isSkipped: false };
    if (condition !== UNKNOWN && !id.includes(UNKNOWN) && this.steps.some((step) => sameName(step.id, id)))
      throw invalid('The template declares it twice.');
    if (work.isDry && condition !== UNKNOWN && resource.group !== '' && !sameName(type, GROUP_TYPE))
      await this.#readGroup(resource.group);
    if (sameName(type, DEPLOYMENT_TYPE)) {
      // Azure's modules report their use by an empty deployment, whose name may come from any resource.
      const isEmpty = Object.keys(templateOf(asObject(definition.properties)).resources ?? {}).length === 0;
      if (isEmpty && !work.isDry && id.includes(UNKNOWN)) return { isSkipped: true };
      if (!work.isDry) demandKnown(id, [condition]);
      const nested = await this.#nested(resource);
      await this.#step(id, () => this.#runNested(nested));
      return { isSkipped: false, outputs: nested.outputs };
    }
    const { value: body, secrecy } = await work.track(() => this.#bodyOf(resource));
    if (!work.isDry) {
      if (grantsToSkipped(type, body)) return this.#skip(id, 'The principal belongs to a skipped resource');
      demandKnown(id, [condition, body]);
    }
    const apiVersion = asString((await work.track(() => this.#field(resource, 'apiVersion'))).value);
    const request = { method: 'PUT', id, body: asObject(body), apiVersion };
    this.pass.requests.push(request);
    const send = () => {
      work.raise(secrecy);
      return this.#send(request);
    };
    // Skip the check if the condition is unknown: a resource that might never be deployed must not fail the
    // dry run.
    if (condition !== UNKNOWN) await this.#step(id, () => work.track(send));
    return { isSkipped: false };
  }

  #skips(id: string): boolean {
    return this.pass.call.provider.options.settings?.skipForeignResources === true && isForeign(id);
  }

  #skip(id: string, reason: string): Outcome {
    const { call, work, diagnostics } = this.pass;
    const message = `${reason}, so ${id} is skipped.`;
    diagnostics.push({ level: 'Warning', code: 'ResourceSkipped', message, target: id });
    if (!work.isDry)
      call.provider.options.logger.warn(`deployment ${this.request.name}: ${JSON.stringify(message)}`);
    return { isSkipped: true };
  }

  /** Also finds a group that the run has only planned. @throws ProviderError 404 */
  async #readGroup(name: string): Promise<Json> {
    const { call, work, requests } = this.pass;
    const id = groupId(name);
    if (name === UNKNOWN) return UNKNOWN;
    const planned = work.isDry ? requests.findLast((request) => sameName(request.id, id)) : undefined;
    if (planned === undefined) return call.provider.send(call, { method: 'GET', id });
    return { id, name, type: GROUP_TYPE, tags: {}, properties: {}, ...planned.body };
  }

  async #step(id: string, work: () => Promise<unknown>): Promise<void> {
    try {
      await work();
      this.steps.push({ id });
    } catch (error) {
      this.steps.push({ id, error: ProviderError.from(error).body });
      throw error;
    }
  }

  async #dependOn(name: string, dependent: Resource): Promise<void> {
    const key = name.toLowerCase();
    const named = this.#resources?.get(key) ?? [];
    const mayBeUnknown = () =>
      [...(this.#resources?.keys() ?? []), key].some((alias) => alias.includes(UNKNOWN));
    if (named.length === 0 && !this.#loopNames.has(key) && !mayBeUnknown())
      throw invalid(`It depends on '${name}', which the template does not declare.`);
    if (key.includes(UNKNOWN)) return;
    await this.pass.work.step(named.length);
    // A bare name can match several resources. It then means those whose full name it is, such as the
    // account.
    const exact = named.filter((resource) => sameName(resource.name, name));
    for (const resource of exact.length > 0 ? exact : named) {
      if (resource !== dependent || named.length === 1) await this.#ensure(resource);
    }
  }

  async #bodyOf(resource: Resource): Promise<Json> {
    const body: JsonObject = {};
    for (const name of BODY_FIELDS) body[name] = await this.#field(resource, name);
    await this.pass.work.step(measure(body).characters);
    // Bicep writes null for a property that is left out.
    return JSON.parse(JSON.stringify(body), function (this: Json, _, value: Json) {
      return value === null && !Array.isArray(this) ? undefined : value;
    });
  }

  /**
   * Sends a request through the provider's routes as the deployment's caller, and audits it unless it is a
   * GET. A dry run only checks it.
   */
  async #send(request: InnerRequest): Promise<Json> {
    const { call, work, correlationId } = this.pass;
    const { provider, caller } = call;
    if (work.isDry) {
      const isKnown = !request.id.includes(UNKNOWN) && !measure(request.body ?? null).isUnknown;
      provider.check(call, isKnown ? request : { ...request, body: undefined });
      return UNKNOWN;
    }
    provider.operations.demandRunning();
    if (request.method === 'GET') return provider.send(call, request);
    const entry = {
      caller: caller.name,
      address: call.request.peer ?? '',
      method: request.method,
      path: request.id,
    };
    let status = 200;
    try {
      return await provider.send(call, request);
    } catch (error) {
      status = ProviderError.from(error).status;
      throw error;
    } finally {
      await provider.options.audit({ ...entry, status, body: null, correlationId });
    }
  }

  async #nested(resource: Resource): Promise<TemplateRun> {
    const { id, name, group, definition, frame } = resource;
    const { call, work } = this.pass;
    const properties = asObject(definition.properties);
    if (!name.includes(UNKNOWN)) checkDeploymentName(name);
    if (work.isDry) call.provider.check(call, { method: 'PUT', id });
    const given = new Map<string, Tracked>();
    const { parameters = {} } = properties;
    const evaluate = (value: Json) => work.track(() => this.#evaluator.evaluate(value, frame));
    // Evaluate each parameter separately, so that a secure one does not mark the others as secret.
    const whole = isJsonObject(parameters) ? undefined : await evaluate(parameters);
    for (const [key, entry] of Object.entries(asObject(whole?.value ?? parameters))) {
      const { value, secrecy } = whole ? { ...whole, value: entry } : await evaluate(entry);
      given.set(key.toLowerCase(), { value: value === UNKNOWN ? value : readParameter(key, value), secrecy });
    }
    const scope = memberOf(properties.expressionEvaluationOptions, 'scope');
    const isInner = sameName(
      String(scope ?? (this.request.template.languageVersion ? 'inner' : '')),
      'inner',
    );
    const location = group === '' ? (await work.track(() => this.#field(resource, 'location'))).value : null;
    if (group === '' && location === null)
      throw invalid("A deployment to the subscription needs a 'location'.");
    const request = {
      id,
      name,
      group,
      location: group === '' ? asString(location) : undefined,
      template: templateOf(properties),
      given,
      tags: {},
    };
    return new TemplateRun(this.pass, request, isInner ? undefined : { evaluator: this.#evaluator, frame });
  }

  async #runNested(nested: TemplateRun): Promise<void> {
    if (this.pass.work.isDry) return nested.execute();
    const finish = await this.pass.call.provider.deployments.begin(nested);
    await finish();
  }

  async #host(name: string, args: readonly Json[]): Promise<Json> {
    if (measure([...args]).isUnknown) return UNKNOWN;
    const ofScope = SCOPE_FUNCTIONS.get(name);
    const { call, work } = this.pass;
    if (ofScope !== undefined)
      return ofScope({ ...this.request, call, readGroup: (group) => this.#readGroup(group) }, args);
    const { id, outputs, isSkipped } = await this.#resolve(asString(args[0]));
    if (id === '') throw invalid(`The resource '${args[0]}' has a false condition.`);
    if (this.#skips(id)) return UNKNOWN;
    demandKnownType(id, typeOfId(id));
    const action = LIST_ACTIONS.get(name);
    if (action === undefined && name !== 'reference' && name !== 'listoutputswithsecurevalues')
      throw invalid(`The template function '${name}' is not supported.`);
    if (isSkipped && !work.isDry && sameName(typeOfId(id), DEPLOYMENT_TYPE))
      throw invalid(`The deployment ${id} has a false condition, and so no outputs.`);
    const isFull = sameName(String(args[2]), 'Full');
    if (outputs !== undefined) {
      const entries = [...outputs].map(([key, { type, value, secrecy }]) => [
        key,
        markSecret({ type, value }, secrecy),
      ]);
      const properties = { provisioningState: 'Succeeded', outputs: Object.fromEntries(entries) };
      if (name === 'reference') return isFull ? { id, properties } : properties;
      if (!work.isDry) work.raise(SECRECY.secure);
      return Object.fromEntries([...outputs].map(([key, { value }]) => [key, value]));
    }
    const apiVersion = args[1] === undefined ? undefined : asString(args[1]);
    const result = await this.#send({
      method: action ? 'POST' : 'GET',
      id: action ? `${id}/${action}` : id,
      apiVersion,
    });
    if (result === UNKNOWN) return result;
    // The webhooks of an action group are secrets too.
    if (action || /\/actionGroups$/i.test(typeOfId(id))) work.raise(SECRECY.keys);
    return action || isFull ? result : (memberOf(result, 'properties') ?? null);
  }

  /** Finds the resource that a function names, and deploys it first if the template declares it. */
  async #resolve(name: string): Promise<Outcome & { readonly id: string }> {
    const isId = name.startsWith('/');
    if (this.#resources === undefined && !isId)
      throw invalid(`A name or count cannot depend on the resource '${name}'.`);
    let outcome: (Outcome & { id: string }) | undefined = isId ? { id: name, isSkipped: false } : undefined;
    for (const resource of this.#resources?.get(name.toLowerCase()) ?? []) {
      outcome = { ...(await this.#ensure(resource)), id: resource.id };
      if (!outcome.isSkipped) break;
    }
    if (outcome === undefined) throw invalid(`The template declares no resource '${name}'.`);
    return outcome;
  }
}
