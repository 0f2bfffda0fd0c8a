/**
 * Brings a stored account to the present form. It applies at every read, and not once at a first start,
 * because backups and the logs of absent regions keep the older forms.
 */
import { NO_FENCING } from '../commands/fencing.ts';
import type { AccountState, RegionRecord } from '../state.ts';
import { wholeQuorum } from '../topology/quorum.ts';

export function upgraded(state: AccountState): AccountState {
  const stored: Partial<AccountState> = state;
  // In a form without places no region has joined or left, so its place is its index.
  const lacksPlaces = state.regions.some(({ place }: Partial<RegionRecord>) => place === undefined);
  return {
    ...state,
    ...(stored.scripts === undefined && { scripts: {}, next: { ...state.next, script: 1 } }),
    ...(lacksPlaces && { regions: state.regions.map((region, place) => ({ ...region, place })) }),
    quorum: stored.quorum ?? wholeQuorum(state.regions, 1),
    topology: stored.topology ?? { kind: 'auto' },
    foundingRegions: stored.foundingRegions ?? state.regions.map(({ name }) => name),
    handover: stored.handover ?? null,
    fencing: stored.fencing ?? NO_FENCING,
    automaticFailover: stored.automaticFailover ?? false,
  };
}
