/**
 * Evaluates the expressions of one Azure Resource Manager template, with its parameters, variables, `copy`
 * loops and user-defined functions.
 */
import { isJsonObject, type Json, type JsonObject } from '../../../base/index.ts';
import { sameName } from '../http/paths.ts';
import { checkValue, readDeclaration } from './declarations.ts';
import { elementOf, pureFunction } from './functions.ts';
import { type Expression, parseString } from './syntax.ts';
import {
  asArray,
  asBool,
  asInt,
  asObject,
  asString,
  demandSize,
  invalid,
  markOf,
  measure,
  memberOf,
  SECRECY,
  type Tracked,
  UNKNOWN,
  within,
} from './values.ts';
import type { Work } from './work.ts';

/** The variables in scope at one place in a template, by lower-case name. */
export interface Frame {
  /**
   * The current index of each loop. The innermost loop of a resource or output is also listed under the empty
   * name.
   */
  readonly loops: ReadonlyMap<string, Json>;
  readonly lambdaVariables?: ReadonlyMap<string, Json>;
  /** Inside a user-defined function: its arguments, which replace the template's parameters. */
  readonly args?: ReadonlyMap<string, Json>;
}

export interface EvaluatorOptions {
  readonly work: Work;
  readonly template: JsonObject;
  /** The given parameters, by lower-case name. */
  readonly given: ReadonlyMap<string, Tracked>;
  /** Runs the functions that depend on the deployment and its resources, such as `reference`. */
  readonly host: (name: string, args: readonly Json[]) => Promise<Json>;
}

type Call = Extract<Expression, { kind: 'call' }>;

export const TOP: Frame = { loops: new Map() };
const WITH_LAMBDAS = ['map', 'filter', 'reduce', 'toobject'];
/** In lower case. */
export const EVALUATOR_FUNCTIONS = [
  ...['if', 'and', 'or', 'parameters', 'variables', 'copyindex', 'lambda', 'lambdavariables'],
  ...WITH_LAMBDAS,
];
/** These read no member of an argument that they do not return, so an unknown one does not matter to them. */
const SHALLOW = ['tryget', 'coalesce', 'length', 'empty', 'createobject', 'createarray'];
const COPIES_MAX = 800;

export class Evaluator {
  readonly #options: EvaluatorOptions;
  /**
   * Caches parameters and variables. An entry is undefined while it is being computed, which detects cycles.
   */
  readonly #named = new Map<string, Tracked | undefined>();

  constructor(options: EvaluatorOptions) {
    this.#options = options;
  }

  /** Evaluates every expression and `copy` within the value. */
  async evaluate(value: Json, frame = TOP): Promise<Json> {
    await this.#options.work.step(typeof value === 'string' ? value.length : 0);
    if (typeof value === 'string') return this.#run(parseString(value), frame);
    if (Array.isArray(value)) return this.#sized(await inOrder(value, (one) => this.evaluate(one, frame)));
    if (!isJsonObject(value)) return value;
    const members: [string, Json][] = [];
    for (const [name, member] of Object.entries(value)) {
      const loops = loopsIn(name, member);
      for (const loop of loops ?? []) members.push([asString(loop.name), await this.copies(loop, frame)]);
      if (!loops)
        members.push([asString(await this.evaluate(name, frame)), await this.evaluate(member, frame)]);
    }
    return this.#sized(Object.fromEntries(members));
  }

  /** The array that a loop makes of its `input`. */
  async copies(loop: JsonObject, frame: Frame): Promise<Json> {
    const frames = await this.framesOf(loop, frame, loop.name === undefined);
    if (frames.some(({ loops }) => [...loops.values()].includes(UNKNOWN))) return UNKNOWN;
    return this.#sized(await inOrder(frames, (inner) => this.evaluate(loop.input ?? null, inner)));
  }

  /**
   * A frame for each iteration of a loop. If the count is UNKNOWN, there is one iteration, with an UNKNOWN
   * index.
   */
  async framesOf(loop: JsonObject, frame: Frame, isDefault: boolean): Promise<Frame[]> {
    const count = await this.evaluate(loop.count ?? null, frame);
    if (count !== UNKNOWN && (asInt(count) < 0 || asInt(count) > COPIES_MAX))
      throw invalid(`The count of a copy must be 0 to ${COPIES_MAX}.`);
    const names = [asString(loop.name ?? '').toLowerCase(), ...(isDefault ? [''] : [])];
    const indexes: Json[] = count === UNKNOWN ? [UNKNOWN] : [...Array(asInt(count)).keys()];
    return indexes.map((index) => ({
      ...frame,
      loops: new Map([...frame.loops, ...names.map((name) => [name, index] as const)]),
    }));
  }

  /** The checked value of a parameter. */
  parameter(name: string): Promise<Tracked> {
    const { template, given, work } = this.#options;
    return this.#once(`parameter '${name}'`, async () => {
      const declared = memberOf(template.parameters, name);
      if (declared === undefined) throw invalid('The template does not declare it.');
      await work.step(measure(template.definitions ?? null).characters / 10);
      const declaration = readDeclaration(template, declared);
      const field = (key: string) => memberOf(declaration.fields, key);
      const passed = given.get(name.toLowerCase());
      const fallback = field('defaultValue') ?? (field('nullable') === true ? null : undefined);
      if (passed === undefined && fallback === undefined) throw invalid('It needs a value.');
      work.raise(passed?.secrecy ?? SECRECY.none);
      const value = passed?.value ?? (await this.evaluate(fallback ?? null));
      checkValue(declaration, value);
      if (!declaration.isSecure) return value;
      if (work.isDry) return UNKNOWN;
      work.raise(SECRECY.secure);
      return value;
    });
  }

  #variable(name: string): Promise<Tracked> {
    const { variables } = this.#options.template;
    return this.#once(`variable '${name}'`, async () => {
      const loop = loopsIn('copy', memberOf(variables, 'copy'))?.find((one) =>
        sameName(String(one.name), name),
      );
      if (loop !== undefined) return this.copies(loop, TOP);
      const declared = memberOf(variables, name);
      if (declared === undefined) throw invalid('The template does not declare it.');
      return this.evaluate(declared);
    });
  }

  #once(place: string, compute: () => Promise<Json>): Promise<Tracked> {
    const key = place.toLowerCase();
    return within(place, async () => {
      if (!this.#named.has(key)) {
        this.#named.set(key, undefined);
        this.#named.set(key, await this.#options.work.track(compute));
      }
      const result = this.#named.get(key);
      if (result === undefined) throw invalid('It depends on itself.');
      return result;
    });
  }

  async #run(expression: Expression, frame: Frame): Promise<Json> {
    const { work } = this.#options;
    await work.step();
    if (expression.kind === 'literal') return expression.value;
    if (expression.kind === 'call') return this.#sized(await this.#call(expression, frame));
    const target = await this.#run(expression.target, frame);
    const key = await this.#run(expression.key, frame);
    if (target === UNKNOWN || key === UNKNOWN) return UNKNOWN;
    work.raise(markOf(target));
    // Without an exact match, `elementOf` searches all names case-insensitively, so charge for that.
    if (isJsonObject(target) && !Object.hasOwn(target, String(key)))
      await work.step(measure(target).characters);
    const element = elementOf(target, key);
    if (element === undefined) throw invalid(`The value has no property or index '${key}'.`);
    return element;
  }

  async #call(call: Call, frame: Frame): Promise<Json> {
    const { work, host } = this.#options;
    const name = call.name.toLowerCase();
    if (name === 'if' || name === 'and' || name === 'or') return this.#choose(name, call.args, frame);
    if (WITH_LAMBDAS.includes(name)) return this.#iterate(name, call.args, frame);
    if (name === 'lambda') throw invalid('lambda() is only an argument of map, filter, reduce or toObject.');
    const args = await inOrder(call.args, (arg) => this.#run(arg, frame));
    const { characters, isUnknown, secrecy } = measure(args);
    work.raise(secrecy);
    await work.step(characters);
    const pure = pureFunction(name);
    const isHidden = SHALLOW.includes(name) ? args.includes(UNKNOWN) : isUnknown;
    if (pure !== undefined) return isHidden ? UNKNOWN : within(`${call.name}()`, () => pure(args));
    if (name.includes('.')) return this.#callOwn(name, args);
    if (!EVALUATOR_FUNCTIONS.includes(name)) return host(name, args);
    return isUnknown ? UNKNOWN : this.#lookUp(name, args, frame);
  }

  async #lookUp(name: string, args: readonly Json[], frame: Frame): Promise<Json> {
    if (name === 'copyindex') {
      const [loop, offset = 0] = typeof args[0] === 'string' ? args : ['', ...args];
      const index = frame.loops.get(asString(loop).toLowerCase());
      if (index === undefined) throw invalid(`copyIndex() is outside a copy${loop && ` named '${loop}'`}.`);
      return index === UNKNOWN ? UNKNOWN : asInt(index) + asInt(offset);
    }
    const key = asString(args[0]);
    if (name === 'lambdavariables' || (name === 'parameters' && frame.args)) {
      const value = (name === 'parameters' ? frame.args : frame.lambdaVariables)?.get(key.toLowerCase());
      if (value === undefined) throw invalid(`The function has no parameter '${key}'.`);
      return value;
    }
    const { value, secrecy } = await (name === 'parameters' ? this.parameter(key) : this.#variable(key));
    this.#options.work.raise(secrecy);
    return value;
  }

  /** Evaluates only the arguments that decide the result. */
  async #choose(name: string, args: readonly Expression[], frame: Frame): Promise<Json> {
    if (name === 'if' && args.length !== 3) throw invalid('if() takes three arguments.');
    for (const arg of args) {
      const test = await this.#run(arg, frame);
      if (test === UNKNOWN) return UNKNOWN;
      if (name === 'if') return this.#run(args[asBool(test) ? 1 : 2] ?? arg, frame);
      if (asBool(test) === (name === 'or')) return test;
    }
    return name === 'and';
  }

  async #iterate(name: string, [source, second, third]: readonly Expression[], frame: Frame): Promise<Json> {
    if (!source || !second) throw invalid(`${name}() takes an array and a lambda.`);
    const given = await this.#run(source, frame);
    if (given === UNKNOWN) return UNKNOWN;
    const elements = asArray(given);
    if (name === 'reduce') {
      let sum = await this.#run(second, frame);
      for (const [at, element] of elements.entries())
        sum = await this.#apply(third, [sum, element, at], frame);
      return sum;
    }
    const mapped = (lambda: Expression) =>
      inOrder(elements, (one, at) => this.#apply(lambda, [one, at], frame));
    const results = await mapped(second);
    if (name === 'map') return results;
    if (results.includes(UNKNOWN)) return UNKNOWN;
    if (name === 'filter') return elements.filter((_, at) => asBool(results[at]));
    const values = third ? await mapped(third) : elements;
    return Object.fromEntries(results.map((key, at) => [asString(key), values[at] ?? null]));
  }

  async #apply(lambda: Expression | undefined, values: readonly Json[], frame: Frame): Promise<Json> {
    const args = lambda?.kind === 'call' && sameName(lambda.name, 'lambda') ? lambda.args : [];
    const body = args.at(-1);
    if (body === undefined) throw invalid('Expected a lambda().');
    const names = await inOrder(args.slice(0, -1), (arg) => this.#run(arg, frame));
    return this.#run(body, { ...frame, lambdaVariables: bind(names, values, frame.lambdaVariables) });
  }

  #callOwn(name: string, args: readonly Json[]): Promise<Json> {
    const own = ownFunctionsOf(this.#options.template).get(name);
    if (own === undefined) throw invalid(`The template function '${name}' is not defined.`);
    const names = asArray(memberOf(own, 'parameters') ?? []).map((one) => memberOf(one, 'name') ?? null);
    return this.evaluate(memberOf(memberOf(own, 'output'), 'value') ?? null, {
      ...TOP,
      args: bind(names, args),
    });
  }

  #sized(value: Json): Json {
    demandSize(measure(value).characters);
    return value;
  }
}

const ownFunctions = new WeakMap<JsonObject, Map<string, Json>>();

/** The functions that a template defines, by lower-case `namespace.name`. */
export function ownFunctionsOf(template: JsonObject): ReadonlyMap<string, Json> {
  const functions =
    ownFunctions.get(template) ??
    new Map(
      asArray(template.functions ?? []).flatMap((group) =>
        Object.entries(asObject(memberOf(group, 'members'))).map(
          ([name, own]) => [`${memberOf(group, 'namespace')}.${name}`.toLowerCase(), own] as const,
        ),
      ),
    );
  ownFunctions.set(template, functions);
  return functions;
}

/** Undefined unless the member is a list of loops. */
function loopsIn(name: string, member: Json | undefined): JsonObject[] | undefined {
  if (name !== 'copy' || !Array.isArray(member)) return undefined;
  return member.every((loop) => memberOf(loop, 'input') !== undefined) ? member.map(asObject) : undefined;
}

function bind(
  names: readonly Json[],
  values: readonly Json[],
  outer?: ReadonlyMap<string, Json>,
): Map<string, Json> {
  const own = names.map((name, at) => [asString(name).toLowerCase(), values[at] ?? null] as const);
  return new Map([...(outer ?? []), ...own]);
}

async function inOrder<T>(
  all: readonly T[],
  compute: (one: T, at: number) => Promise<Json>,
): Promise<Json[]> {
  const results: Json[] = [];
  for (const [at, one] of all.entries()) results.push(await compute(one, at));
  return results;
}
