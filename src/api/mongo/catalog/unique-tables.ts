import type { ContainerModel, ModelUniqueKey } from '../../../resource/index.ts';
import { CooperativeScheduler, type Runtime } from '../../../runtime/index.ts';
import type { Schema } from './collection.ts';
import { ID_INDEX } from './index-definition.ts';
import { collationOf } from './sorted-definition.ts';

/**
 * Returns `model` with a full collation table, which covers the equivalences of all Unicode characters, in
 * each new collated unique key. The keys in `present` already exist and keep their tables.
 */
export async function withUniqueTables(
  runtime: Pick<Runtime, 'soon' | 'monotonicMs'>,
  model: ContainerModel,
  schema: Schema,
  present: readonly ModelUniqueKey[] = [],
): Promise<ContainerModel> {
  const turn = new CooperativeScheduler(runtime).begin();
  const uniqueKeys: ModelUniqueKey[] = [];
  for (const key of model.uniqueKeys ?? []) {
    const { name, sorted } = key;
    const index = schema.indexes.find((one) => one.name === name) ?? ID_INDEX;
    const collation = present.includes(key) ? undefined : await collationOf(index, schema)?.uniqueTable(turn);
    uniqueKeys.push(sorted && collation ? { ...key, sorted: { ...sorted, collation } } : key);
  }
  return { ...model, uniqueKeys };
}
