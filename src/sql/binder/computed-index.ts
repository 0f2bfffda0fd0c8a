/**
 * Indexes the computed properties that a policy includes by name. The indexer appends their values to an
 * item's text, each under a *derived name* that contains its definition. So another definition is another
 * path.
 */
import { finish, type JsonObject, parseWithLongs, stringifyWithLongs } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { DERIVED_NAME } from '../../index/index.ts';
import type { Value } from '../../scan/index.ts';
import { beginEnvironment } from '../eval/environment.ts';
import { type CompiledQuery, compileQuery, frameFor } from './compiled-query.ts';
import { ITEM_SLOT } from './frame-layout.ts';

/** An indexed definition depends on the item alone. */
const ENVIRONMENT = beginEnvironment({ nowMs: () => 0, random: () => 0 });

/** Returns a function that appends the values of these derived names to an item. */
export function computedAdder(names: readonly string[]): (text: Buffer) => Buffer {
  const queries = names.map((name) => [name, compileQuery(name.slice(DERIVED_NAME.length))] as const);
  return (text) => {
    const item = parseWithLongs(text.toString()) as JsonObject;
    let members = '';
    for (const [name, query] of queries) {
      const value = computedValue(query, item);
      if (value !== undefined) members += `,${JSON.stringify(name)}:${stringifyWithLongs(value)}`;
    }
    return Buffer.concat([text.subarray(0, -1), Buffer.from(`${members}}`)]);
  };
}

/** A query tests each candidate again, so a number that JSON lacks can stand as the nearest one. */
function computedValue(query: CompiledQuery, item: JsonObject): Value {
  const frame = frameFor(query, [], ENVIRONMENT);
  frame.slots[ITEM_SLOT] = item;
  try {
    const value = finish(frame.work.settled(() => query.block.projection.value(frame)));
    return typeof value === 'number' && !Number.isFinite(value)
      ? Math.sign(value) * Number.MAX_VALUE || 0
      : value;
  } catch (error) {
    if (error instanceof DatabaseError) return undefined;
    throw error;
  }
}
