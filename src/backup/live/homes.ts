/** Fits the homes of a backup to the account that a restore publishes its containers in. */
import {
  type AccountState,
  type ContainerRecord,
  type Home,
  servingRegions,
  writeRegions,
} from '../../account/index.ts';
import type { RestoredHomes } from '../../api/management/index.ts';

interface FittedHomes {
  /** By the rid of a staged container, or of its database. */
  readonly homes: Record<string, Home>;
  readonly warnings: string[];
}

/** The database's other containers keep their homes, so an inherited home may become a container's own. */
export function fittedHomes(
  state: AccountState,
  staged: readonly ContainerRecord[],
  given: RestoredHomes,
  isStrict: boolean,
): FittedHomes {
  const database = state.databases[staged[0]?.staged?.databaseRid ?? ''];
  if (database === undefined) return { homes: {}, warnings: [] };
  const isEmpty = !Object.values(state.containers).some(({ databaseRid }) => databaseRid === database.rid);
  const takesHome = given.isWholeDatabase && isEmpty && database.home === undefined;
  const inherited = takesHome || database.home === given.database ? undefined : given.database;
  const wanted = [
    { rid: database.rid, name: database.id, region: takesHome ? given.database : undefined },
    ...staged.map(({ rid, staged: as }) => ({
      rid,
      name: `${database.id}/${as?.definition.id}`,
      region: given.containers[rid] ?? inherited,
    })),
  ];
  const fit = (state.multipleWriteRegions ? writeRegions : servingRegions)(state).map(({ name }) => name);
  const { homes, warnings }: FittedHomes = { homes: {}, warnings: [] };
  for (const { rid, name, region } of wanted) {
    if (region === undefined) continue;
    if (region === false) homes[rid] = region;
    else if (isStrict) warnings.push(`the home of ${name} is left out: --strict refuses homes`);
    else if (fit.includes(region)) homes[rid] = region;
    else {
      homes[rid] = fit[0] ?? region;
      warnings.push(`the home of ${name} is ${homes[rid]}, because ${region} is not a write region now`);
    }
  }
  return { homes, warnings };
}
