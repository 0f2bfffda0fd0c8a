/**
 * The program of a replacement or a pipeline that changed nothing in its region. Logged as a full write, it
 * would erase a concurrent one, and undo no concurrent update. So regions run it again in its turn.
 */
import type { UpdateProgram } from '../../../resource/index.ts';
import {
  checkStorable,
  type Doc,
  doc,
  fail,
  isIdentical,
  parseCollation,
  type Timestamp,
  toNumber,
  toProperties,
  type Value,
  valueAtPath,
} from '../bson/index.ts';
import { type Context, splitPath } from '../expression/index.ts';
import { compileReshapes, type Reshape } from '../projection/index.ts';

export const RESHAPE = 'reshape';

/** `draws` has the results of `$rand` for this document, which every region uses again. */
export function reshapeProgramOf(
  update: Doc | Value[],
  { nowMs, clusterTime, collation, variables, userRoles }: Context,
  shardKey: string | undefined,
  draws: number[],
): UpdateProgram {
  const isPipeline = Array.isArray(update);
  const roles = userRoles?.();
  const inputs = isPipeline
    ? {
        nowMs,
        clusterTime,
        collation: collation?.spec,
        variables,
        shardKey,
        draws,
        roles: roles?.length ? roles : undefined,
      }
    : {};
  const operand = JSON.stringify(toProperties(doc({ v: update, ...inputs })));
  const effect = isPipeline ? 'other' : 'assign';
  return {
    language: 'mongo',
    instructions: [{ operator: RESHAPE, target: [], operand, effect, paths: [[]] }],
  };
}

/** `fields` is the instruction's operand. The document keeps its `_id` and its shard key. */
export function compileReshape(fields: Doc): Reshape {
  const update = fields.get('v') as Doc | Value[];
  const shardKey = fields.get('shardKey') as string | undefined;
  const draws = ((fields.get('draws') ?? []) as Value[]).map(toNumber);
  let drawn = 0;
  const reshape = Array.isArray(update)
    ? compileReshapes(update, {
        nowMs: toNumber(fields.get('nowMs')),
        random: () => draws[drawn++ % draws.length] ?? 0,
        clusterTime: fields.get('clusterTime') as Timestamp | undefined,
        userRoles: () => (fields.get('roles') ?? []) as Value[],
        collation: parseCollation(fields.get('collation')),
        variables: fields.get('variables') as Doc | undefined,
      })
    : () => update;
  const shardValueOf = (document: Doc) => shardKey && valueAtPath(document, splitPath(shardKey));
  return (original) => {
    drawn = 0;
    const id = original.get('_id') as Value;
    const result: Doc = new Map([['_id', id], ...reshape(original)]).set('_id', id);
    if (!isIdentical(shardValueOf(original), shardValueOf(result)))
      fail('ImmutableField', 'The pipeline would change the shard key');
    return checkStorable(result);
  };
}
