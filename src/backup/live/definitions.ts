/**
 * The definitions of the containers in a plan, as the running account is to have them.
 *
 * A *restore plan* describes what a restore takes from a backup, and includes the account as it was at that
 * time. The *order* is the user's request, whose `as` gives the database or container a new name. `indexes`
 * are global secondary indexes, which are created anew instead of being restored.
 */
import { type AccountState, accessOf, type ContainerRecord, type OfferRecord } from '../../account/index.ts';
import type { RestoredContainer, RestoredDatabase, RestoredUser } from '../../api/management/index.ts';
import type { RestoreOrder } from '../../api/protocol/index.ts';
import { TABLE_LAYOUT } from '../../api/protocol/index.ts';
import type { ContainerDefinition, Model } from '../../resource/index.ts';
import { BackupError } from '../backup-catalog.ts';
import { withTtlDisabled } from '../disable-ttl.ts';
import type { Selection } from './selection.ts';
import { usersOf } from './users.ts';

/** An API would not show a database or container with another name. */
const NAMES: Readonly<Partial<Record<Model['api'], { database: RegExp; container: RegExp }>>> = {
  mongo: {
    database: /^[^/\\. "$*<>:|?#\0]{1,63}$/,
    container: /^(?!\.|system\.)([^$\0]|\$(2F|5C|3F|23|20))+$/,
  },
  cassandra: { database: /^[\w-]{1,222}$/, container: /^[\w-]{1,222}$/ },
  table: { database: new RegExp(`^${TABLE_LAYOUT.database}$`), container: TABLE_LAYOUT.name },
};

export interface Definitions {
  /** Its containers are in the order of the plan's account. */
  readonly database: RestoredDatabase;
  readonly indexes: readonly RestoredContainer[];
  /** Only for a whole database. */
  readonly users: readonly RestoredUser[];
}

/** @throws BackupError for a new name that the API does not allow. */
export async function restoredDefinitions(
  { plan, database: source, indexes }: Selection,
  order: RestoreOrder,
): Promise<Definitions> {
  const state = order.disableTtl ? await withTtlDisabled(plan.state, plan.atMs) : plan.state;
  const records = Object.values(state.containers);
  const target = targetOf(order);
  const containers: RestoredContainer[] = [];
  for (const record of records) {
    const { indexedBy: _, ...definition } = await withFreshSchema(record);
    const id = target.container ?? definition.id;
    const rules = NAMES[definition.model?.api ?? 'gremlin'];
    if (
      order.as !== undefined &&
      rules &&
      !(rules.database.test(target.database) && rules.container.test(id))
    )
      throw new BackupError(
        `the ${definition.model?.api} API does not allow the name ${target.database}/${id}`,
      );
    const conflictResolutionPolicy = withOwnProcedure(state, record);
    containers.push(
      partsOf(state, record, { ...definition, id, conflictResolutionPolicy, restoredAtMs: plan.atMs }),
    );
  }
  const keys = accessOf(state, source.rid, 'clientencryptionkeys');
  return {
    database: {
      id: target.database,
      model: source.model,
      throughput: offerOf(state, source.rid)?.throughput,
      encryptionKeys: keys.map(({ kind, id, properties }) => ({ kind, id, properties })),
      containers,
    },
    indexes: indexes.map((index) => {
      const { sourceId = '', query = '' } = index.definition.secondaryIndex ?? {};
      const secondaryIndex = { sourceId: target.container ?? sourceId, query };
      return partsOf(state, index, { ...index.definition, secondaryIndex });
    }),
    users: order.container === undefined ? usersOf(state, source, target.database) : [],
  };
}

function targetOf({ database, container, as }: RestoreOrder): { database: string; container?: string } {
  if (as === undefined) return { database };
  if (container === undefined) return { database: as };
  const slash = as.indexOf('/');
  return { database: slash < 0 ? database : as.slice(0, slash), container: as.slice(slash + 1) };
}

function offerOf({ offers }: AccountState, rid: string): OfferRecord | undefined {
  return Object.values(offers).find(({ resourceRid }) => resourceRid === rid);
}

function partsOf(
  state: AccountState,
  { rid }: Pick<ContainerRecord, 'rid'>,
  definition: ContainerDefinition,
): RestoredContainer {
  const scripts = Object.values(state.scripts).filter(({ containerRid }) => containerRid === rid);
  const { throughput, buckets } = offerOf(state, rid) ?? {};
  return { definition, throughput, buckets, scripts: scripts.map((one) => one.definition) };
}

/** A link or a rid may name the merge procedure. Only its id is sure to hold in the new container. */
function withOwnProcedure(
  { scripts }: AccountState,
  { definition }: ContainerRecord,
): ContainerDefinition['conflictResolutionPolicy'] {
  const policy = definition.conflictResolutionPolicy;
  const last = policy.conflictResolutionProcedure.split('/').findLast((part) => part !== '') ?? '';
  const id = Object.hasOwn(scripts, last) ? scripts[last]?.definition.id : last;
  return { ...policy, conflictResolutionProcedure: id ?? last };
}

async function withFreshSchema(record: ContainerRecord): Promise<ContainerDefinition> {
  const { definition } = record;
  if (definition.model?.api !== 'mongo') return definition;
  const { schemaWithoutHistory } = await import('../../api/mongo/index.ts');
  return { ...definition, model: { ...definition.model, schema: schemaWithoutHistory(record) } };
}
