/** The commands that change a home, and that end a handover. */
import { DatabaseError } from '../../errors/index.ts';
import { own } from '../account-view.ts';
import { clusterVersionOf } from '../cluster-version.ts';
import { type Decision, find, step } from '../commands/decision.ts';
import { findLive } from '../commands/former-names.ts';
import type { AccountChange } from '../directory/account-change.ts';
import { shardsOf } from '../shards/shard-state.ts';
import type { AccountState, Home, Term } from '../state.ts';
import { findRegion, isWriteRegion, writeRegions } from '../topology/region-roles.ts';
import { mayHaveHome } from './homes.ts';
import { absentAfter } from './takeovers.ts';
import { withTerm } from './terms.ts';

export type HomeCommand =
  /** Sets, moves or removes the home of a database or container, which begins a handover. */
  | {
      readonly kind: 'setHome';
      readonly rid: string;
      readonly region: Home | null;
      readonly isForced?: true;
    }
  /** Announces a planned move of these containers' home; without any, withdraws the notice. */
  | { readonly kind: 'setHomeNotice'; readonly rids: readonly string[]; readonly isHolding: boolean }
  /** Makes the last `setHome` final, or takes it back. */
  | { readonly kind: 'endHomeChange'; readonly isCancelled: boolean }
  /** Lets the regions of the term that began at `revision` decide. For `rids`, see `PendingTerm`. */
  | { readonly kind: 'openTerm'; readonly revision: number; readonly rids?: readonly string[] | undefined };

type Edits = Omit<AccountChange, 'revision'>;

export function decideHome(state: AccountState, command: HomeCommand): Decision<undefined> {
  return { change: { ...step(state), ...editsOf(state, command) }, result: undefined };
}

function editsOf(state: AccountState, command: HomeCommand): Edits {
  switch (command.kind) {
    case 'setHomeNotice':
      return setHomeNotice(state, command.rids, command.isHolding);
    case 'setHome':
      return setHome(state, command.rid, command.region);
    case 'openTerm':
      return openTerm(state, command.revision, command.rids);
    case 'endHomeChange':
      return endHomeChange(state, command.isCancelled);
  }
}

function setHomeNotice(state: AccountState, rids: readonly string[], isHolding: boolean): Edits {
  const paths = rids
    .flatMap((rid) => own(state.containers, rid) ?? [])
    .map(({ databaseRid, definition }) => ({
      database: find(state.databases, databaseRid).id,
      container: definition.id,
    }));
  return {
    fields: { homeNotice: paths.length === 0 ? null : { paths, isHolding, revision: state.revision + 1 } },
  };
}

function setHome(state: AccountState, rid: string, region: Home | null): Edits {
  const record = own(state.databases, rid) ?? findLive(state, rid);
  if ('definition' in record && !mayHaveHome(record))
    throw new DatabaseError('BadRequest', 'A global secondary index has no home; give one to its source.');
  if (region === false && clusterVersionOf(state) < 4)
    throw new DatabaseError(
      'Conflict',
      'Conditions stay local until all nodes are upgraded. Choose to merge then.',
    );
  if (typeof region === 'string') {
    demandFit(state, region);
    demandWritersOnline(state, rid);
  }
  const homeChange = { rid, former: record.home ?? null, revision: state.revision + 1 };
  const absent = region && state.absent?.[region] && { absent: absentAfter(state, { [region]: null }) };
  return { ...withHome(state, rid, region), fields: { homeChange, ...absent } };
}

function demandFit(state: AccountState, name: string): void {
  const region = findRegion(state, name);
  if (region === undefined) throw new DatabaseError('NotFound', `The account has no region '${name}'.`);
  if (region.phase !== undefined)
    throw new DatabaseError('Conflict', `The region '${name}' is ${region.phase}.`);
  if (writeRegions(state).length > 1 && !isWriteRegion(state, name))
    throw new DatabaseError('BadRequest', `A home must be a write region, and '${name}' only reads.`);
}

/** A write region that does not serve may come back with writes that a first home has never seen. */
function demandWritersOnline(state: AccountState, rid: string): void {
  if (!state.multipleWriteRegions) return;
  const shards = Object.values(state.containers)
    .filter((one) => (one.rid === rid || one.databaseRid === rid) && !one.term && mayHaveHome(one))
    .flatMap(shardsOf);
  for (const { name, origin, phase } of state.regions.filter((one) => isWriteRegion(state, one.name))) {
    const absence = shards.map((shard) => phase ?? state.shards?.[shard]?.phases[origin]).find(Boolean);
    if (absence === undefined) continue;
    throw new DatabaseError(
      'Conflict',
      `The home was not set: it needs the writes of '${name}', which is ${absence}. ` +
        'Bring that region online, or remove it.',
    );
  }
}

function endHomeChange(state: AccountState, isCancelled: boolean): Edits {
  const { homeChange } = state;
  if (!homeChange) throw new DatabaseError('Conflict', 'No change of a home is in progress.');
  return {
    ...(isCancelled && withHome(state, homeChange.rid, homeChange.former)),
    fields: { homeChange: null },
  };
}

/** No edits if the database or container has been deleted. */
function withHome({ databases, containers }: AccountState, rid: string, region: Home | null): Edits {
  const edited = <T extends { readonly home?: Home }>({ home: _, ...rest }: T) => ({
    put: [{ ...rest, ...(region !== null && { home: region }) }],
  });
  const [database, container] = [own(databases, rid), own(containers, rid)];
  return {
    ...(database && { databases: edited(database) }),
    ...(container && { containers: edited(container) }),
  };
}

function openTerm(state: AccountState, revision: number, rids: readonly string[] | undefined): Edits {
  const opened = ({ isFirst: _, deposed: _deposed, ...term }: Term): Term => ({ ...term, predecessors: [] });
  if (rids === undefined && state.serial?.revision === revision)
    return { fields: { serial: opened(state.serial) } };
  const put = (rids ?? []).flatMap((rid) => {
    const record = own(state.containers, rid);
    if (record?.term?.revision !== revision) return [];
    return withTerm(record, record.term.isLast ? undefined : opened(record.term));
  });
  if (put.length === 0) throw new DatabaseError('Conflict', 'A later term has begun.');
  return { containers: { put } };
}
