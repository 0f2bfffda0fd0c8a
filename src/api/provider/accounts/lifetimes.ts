/** When databases and containers began and ended, for the lists of what can be restored. */
import { type AccountState, type Definitions, isHiddenDatabase, periodsOf } from '../../../account/index.ts';
import type { ContainerDefinition } from '../../../resource/index.ts';
import { TEMPORARY_COLLECTION } from '../../protocol/index.ts';

/** A rename ends one lifetime, and begins another. */
export interface Lifetime {
  readonly id: string;
  readonly rid: string;
  /** Undefined for a database. */
  readonly databaseRid: string | undefined;
  /** The last one; undefined for a database. */
  readonly definition: ContainerDefinition | undefined;
  /** Undefined for the NoSQL API. */
  readonly api: string | undefined;
  /** For a resource that is older than the restore window, this may be the time of its last replacement. */
  readonly fromMs: number;
  readonly toMs: number | undefined;
}

/** A global secondary index has none: it comes back with its source. */
function lifetimeIn({ databases, containers }: Definitions, rid: string): Lifetime | undefined {
  const container = containers[rid];
  const database = databases[container?.databaseRid ?? rid];
  if (database === undefined || isHiddenDatabase(database.rid)) return undefined;
  const { definition, databaseRid } = container ?? {};
  if (definition && (definition.secondaryIndex || TEMPORARY_COLLECTION.test(definition.id))) return undefined;
  const [id, fromMs] = [definition?.id ?? database.id, 1000 * (container ?? database).ts];
  return { id, rid, databaseRid, definition, api: database.model?.api, fromMs, toMs: undefined };
}

/** The lifetimes that reach past `oldestMs`, in the order of their beginnings. */
export function lifetimesOf(state: AccountState, oldestMs: number): Lifetime[] {
  const begun: Lifetime[] = [];
  /** The lifetimes whose beginning lies further back than the walk has come. */
  const open = new Map<string, Lifetime>();
  let edited = [...Object.keys(state.databases), ...Object.keys(state.containers)];
  for (const { definitions, first, untilMs } of periodsOf(state, oldestMs)) {
    for (const rid of edited) {
      const [earlier, later] = [lifetimeIn(definitions, rid), open.get(rid)];
      if (earlier !== undefined && later?.id === earlier.id) {
        open.set(rid, { ...later, fromMs: earlier.fromMs });
        continue;
      }
      if (later !== undefined) begun.push({ ...later, fromMs: untilMs });
      if (earlier === undefined) open.delete(rid);
      else open.set(rid, { ...earlier, toMs: Number.isFinite(untilMs) ? untilMs : undefined });
    }
    edited = [first?.databases, first?.containers].flatMap((edits) => [
      ...(edits?.put ?? []).map(({ rid }) => rid),
      ...(edits?.removed ?? []),
    ]);
  }
  const older = [...open.values()].map((one) => ({ ...one, fromMs: Math.min(one.fromMs, oldestMs) }));
  return [...older, ...begun.reverse()];
}
