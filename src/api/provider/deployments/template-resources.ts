/**
 * Expands the resource declarations of an Azure Resource Manager template into resources with ids, one for
 * each iteration of a `copy` loop.
 */
import type { Json, JsonObject } from '../../../base/index.ts';
import { SUBSCRIPTION_ID } from '../../protocol/index.ts';
import type { Evaluator, Frame } from './evaluator.ts';
import { resourceIdOf, scopeIdOf } from './scope-functions.ts';
import { asObject, asString, invalid, memberOf, UNKNOWN } from './values.ts';

interface Place {
  readonly id: string;
  readonly type: string;
  /** The full name, including the names of its parents. */
  readonly name: string;
  /** Empty for a resource of the subscription. */
  readonly group: string;
}

/** The place of a resource whose condition is false, and whose name or scope cannot be computed. */
const NOWHERE: Place = { id: '', type: '', name: '', group: '' };

export interface Resource extends Place {
  /** The lower-case names by which `dependsOn` and `reference` may refer to it. */
  readonly aliases: readonly string[];
  /** Not yet evaluated. */
  readonly definition: JsonObject;
  readonly frame: Frame;
}

export interface Expansion {
  readonly evaluator: Evaluator;
  readonly group: string;
  readonly frame: Frame;
  /** Called for each resource. It throws if there are too many. */
  readonly count: (definition: JsonObject) => Promise<void>;
}

/** `declared` is a list, or an object by symbolic name. A resource may have its children inside. */
export async function expandResources(
  expansion: Expansion,
  declared: Json,
  parent?: Resource,
): Promise<Resource[]> {
  const resources: Resource[] = [];
  const entries = Array.isArray(declared)
    ? declared.map((one) => ['', one] as const)
    : Object.entries(asObject(declared));
  for (const [symbol, entry] of entries) {
    const definition = asObject(entry);
    const loop = memberOf(definition, 'copy');
    const outer = parent?.frame ?? expansion.frame;
    const frames = loop ? await expansion.evaluator.framesOf(asObject(loop), outer, true) : [outer];
    for (const [at, frame] of frames.entries()) {
      await expansion.count(definition);
      const place = await locate(expansion, definition, frame, parent).catch(async (error: unknown) => {
        // Bicep computes names from parameters that only a true condition promises.
        const condition = await expansion.evaluator.evaluate(
          memberOf(definition, 'condition') ?? true,
          frame,
        );
        if (condition !== false) throw error;
        return NOWHERE;
      });
      const { id, type, name } = place;
      const ofLoop = loop ? [String(memberOf(loop, 'name')), `${symbol}[${at}]`] : [];
      const names = [symbol, ...ofLoop, id, id.replace(/^.*?\/providers\//, ''), `${type}/${name}`, name];
      const aliases = [...names, name.replace(/^.*\//s, '')].filter(Boolean).map((one) => one.toLowerCase());
      const resource = { ...place, aliases, definition, frame };
      resources.push(resource, ...(await expandResources(expansion, definition.resources ?? [], resource)));
    }
  }
  return resources;
}

/**
 * The symbolic names and loop names of a template's loops. They are valid in `dependsOn` even if the loop is
 * empty.
 */
export function loopNamesOf(declared: Json): Set<string> {
  const names = Object.entries(Object(declared) as JsonObject).flatMap(([symbol, definition]) => {
    const loop = memberOf(definition, 'copy');
    return loop ? [symbol, String(memberOf(loop, 'name'))] : [];
  });
  return new Set(names.map((name) => name.toLowerCase()));
}

async function locate(
  { evaluator, group: home }: Expansion,
  definition: JsonObject,
  frame: Frame,
  parent?: Resource,
): Promise<Place> {
  const field = async (key: string, fallback?: string) => {
    const value = memberOf(definition, key) ?? fallback;
    if (value === undefined) throw invalid(`A resource lacks its '${key}'.`);
    return asString(await evaluator.evaluate(value, frame));
  };
  let [type, name] = [await field('type'), await field('name')];
  // A namespace contains a dot. A type without a namespace is relative to the parent's type.
  if (parent !== undefined && !/^[^/]*\./.test(type))
    [type, name] = [`${parent.type}/${type}`, `${parent.name}/${name}`];
  if (name.includes(UNKNOWN)) name = type.split('/').slice(1).fill(UNKNOWN).join('/');
  // An empty text is as good as none. A subscription without a resource group is the scope itself.
  const named = await field('subscriptionId', '');
  const subscription = named || SUBSCRIPTION_ID;
  const group = (await field('resourceGroup', '')) || (named === '' ? home : '');
  const base = scopeIdOf(subscription === UNKNOWN ? SUBSCRIPTION_ID : subscription, group);
  const scope = await field('scope', base);
  const isRelative = !scope.startsWith('/') && scope !== UNKNOWN;
  const scopeId = isRelative ? `${base}/providers/${scope}` : scope === UNKNOWN ? base : scope;
  return { id: resourceIdOf(scopeId, type, name), type, name, group };
}
