/**
 * A unique index with a collation must treat strings that compare as equal as duplicates, in every region
 * alike. So its definition stores a *collation table*, and does not depend on a process's ICU. The table of
 * an ordinary index covers only part of Unicode. The full one is slow to build, so it is added here, with
 * pauses for the event loop.
 */
import { type AccountState, clusterVersionOf } from '../../../account/index.ts';
import type { ContainerModel, ModelUniqueKey } from '../../../resource/index.ts';
import { CooperativeScheduler, type Runtime } from '../../../runtime/index.ts';
import type { Schema } from './collection.ts';
import { ID_INDEX } from './index-definition.ts';
import { collationOf } from './sorted-definition.ts';

/** The first cluster version whose nodes read `CollationTable.equals`. */
const EQUALS_VERSION = 2;

/**
 * Returns `model` with a full collation table, which covers the equivalences of all Unicode characters, in
 * each new collated unique key. The keys in `present` already exist and keep their tables.
 */
export async function withUniqueTables(
  {
    runtime,
    account,
  }: { readonly runtime: Pick<Runtime, 'soon' | 'monotonicMs'>; readonly account: AccountState },
  model: ContainerModel,
  schema: Schema,
  present: readonly ModelUniqueKey[] = [],
): Promise<ContainerModel> {
  if (clusterVersionOf(account) < EQUALS_VERSION) return model;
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
