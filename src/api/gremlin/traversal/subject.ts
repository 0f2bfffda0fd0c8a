/** What a traversal does and addresses, for injected faults and reports. */
import type { PartitionKey } from '../../../resource/index.ts';
import type { FaultOperation } from '../../protocol/index.ts';
import type { Call } from '../language/syntax.ts';
import { plainValue } from '../language/values.ts';

const OPERATIONS: ReadonlyMap<string, FaultOperation> = new Map([
  ['addV', 'create'],
  ['addE', 'create'],
  ['mergeV', 'upsert'],
  ['mergeE', 'upsert'],
  ['drop', 'delete'],
]);

/** `property()` counts as a patch only in a traversal that adds no element. */
export function faultOperationsOf(calls: readonly Call[]): FaultOperation[] {
  const operations = new Set(calls.flatMap(({ name }) => OPERATIONS.get(name) ?? []));
  if (!operations.has('create') && calls.some(({ name }) => name === 'property')) operations.add('patch');
  return operations.size === 0 ? ['query', 'read'] : [...operations];
}

/** The keys that `has()` and `property()` give as constants. `keyNames` are the fields of the graph's key. */
export function keysOf(calls: readonly Call[], keyNames: readonly string[]): PartitionKey[] {
  const valuesOf = (field: string) =>
    calls.flatMap(({ name, args }) => {
      const value =
        (name === 'has' || name === 'property') && args.at(-2) === field && plainValue(args.at(-1));
      return typeof value === 'string' || typeof value === 'number' ? [value] : [];
    });
  const [first = [], ...others] = keyNames.map(valuesOf);
  return [...new Set(first)].map((value) => [value, ...others.map(([component]) => component)]);
}
