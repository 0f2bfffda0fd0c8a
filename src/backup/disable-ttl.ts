import { type AccountState, type ContainerRecord, userContainers } from '../account/index.ts';

/** The account with expiry switched off in every container, from the Unix millisecond `atMs` on. */
export async function withTtlDisabled(state: AccountState, atMs: number): Promise<AccountState> {
  const containers = { ...state.containers };
  for (const record of userContainers(state))
    containers[record.rid] = { ...record, definition: await definitionWithoutTtl(record, atMs) };
  return { ...state, containers };
}

/** An item's own TTL counts only under a `defaultTtl`. MongoDB and Cassandra also expire by their schema. */
async function definitionWithoutTtl(
  record: ContainerRecord,
  atMs: number,
): Promise<ContainerRecord['definition']> {
  const { defaultTtl: _, ...definition } = record.definition;
  const { model } = definition;
  // Imported on demand: every server loads this module, but loads an API only at its first use.
  if (model?.api === 'mongo') {
    const { schemaWithoutTtl } = await import('../api/mongo/index.ts');
    return { ...definition, model: { ...model, schema: schemaWithoutTtl(record) } };
  }
  if (model?.api === 'cassandra' && model.schema !== undefined) {
    const { schemaWithoutTtl } = await import('../api/cassandra/index.ts');
    return { ...definition, model: { ...model, schema: schemaWithoutTtl(model.schema, atMs) } };
  }
  return definition;
}
