import type { LeaseGate } from '../consistency/lease-gate.ts';
import type { Engine } from '../engine.ts';
import { defineItems, OPERATIONS, type Operation, operationOf } from '../operations.ts';
import { isRedirect } from '../requests/redirect.ts';
import { modelWrites, type WriteRunnerOptions } from '../writes/write-runner.ts';

type Method = (...all: unknown[]) => unknown;

/**
 * The engine of an account's only shard, for APIs that outlive the account's growth. It calls `own` directly
 * until the account has several shards, and `routed` from then on. A direct call that depends on items
 * passes the `gate`, which a routed one meets in its shard.
 */
export function growingEngine(
  options: WriteRunnerOptions,
  own: Engine,
  routed: Engine,
  gate: LeaseGate,
): Engine {
  const isWhole = (): boolean => routed.account.shards === undefined;
  const either = <Part extends 'resources' | 'scripts' | 'conflicts'>(
    part: Part,
    isGated: (name: string) => boolean,
  ): Engine[Part] => {
    const methods = methodsOf(own[part]).map((name) => {
      const call: Method = (...all) => {
        const target = (isWhole() ? own : routed)[part];
        return Reflect.apply(Reflect.get(target, name) as Method, target, all);
      };
      const gated: Method = (...all) => (isWhole() ? gate.pass(name, {}, () => call(...all)) : call(...all));
      return [name, isGated(name) ? gated : call];
    });
    return Object.fromEntries(methods);
  };
  const chosen = defineItems((name): Operation => {
    const [direct, byRoute] = [operationOf(own.items, name), operationOf(routed.items, name)];
    if (!OPERATIONS[name].isLongRunning)
      return (request, argument) => (isWhole() ? direct : byRoute)(request, argument);
    // A long operation, such as a long poll, may still be running when its partition moves to a new shard.
    return (request, argument) =>
      isWhole()
        ? direct(request, argument).catch((error: unknown) =>
            isRedirect(error) ? byRoute(request, argument) : Promise.reject(error),
          )
        : byRoute(request, argument);
  });
  const items = defineItems((name): Operation => {
    const run = operationOf(chosen, name);
    return (request, argument) =>
      isWhole() ? gate.pass(name, request, (dated) => run(dated, argument)) : run(request, argument);
  });
  const writes = modelWrites(options, items);
  return {
    get account() {
      return routed.account;
    },
    region: own.region,
    items: {
      ...items,
      ...writes,
      transactMany: (scope, body, budget) =>
        (isWhole() ? writes : routed.items).transactMany(scope, body, budget),
    },
    access: routed.access,
    forwarding: routed.forwarding,
    resources: either('resources', (name) => name === 'usage'),
    scripts: either('scripts', (name) => name === 'execute'),
    conflicts: either('conflicts', () => true),
    pay: (request, units) => (isWhole() ? own : routed).pay(request, units),
  };
}

/** The method names of a plain object, or of an instance of a class. */
function methodsOf(holder: object): string[] {
  const names = [...Object.keys(holder), ...Object.getOwnPropertyNames(Object.getPrototypeOf(holder))];
  return names.filter(
    (name) => !(name in Object.prototype) && typeof Reflect.get(holder, name) === 'function',
  );
}
