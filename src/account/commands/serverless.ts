/** A serverless account has one region and no provisioned throughput, as in Azure. */
import { DatabaseError } from '../../errors/index.ts';
import type { AccountChange } from '../directory/account-change.ts';
import type { AccountState } from '../state.ts';

/** What each range of a serverless container admits under rate limiting, in RU/s. */
export const SERVERLESS_RATE = 5000;

export function checkServerless(state: AccountState, { fields, offers }: AccountChange): void {
  if (!(fields?.serverless ?? state.serverless)) return;
  if (offers?.put?.length) throw unsupported('Setting offer throughput or autopilot on container');
  if (Object.keys(state.offers).length > 0) throw unsupported('The provisioned throughput of this account');
  if ((fields?.regions ?? state.regions).length > 1) throw unsupported('More than one region');
}

/** Call it before a client reads or replaces an offer. */
export function demandProvisioned({ serverless }: AccountState): void {
  if (serverless) throw unsupported('Reading or replacing offers');
}

/** Clients look for these words. */
function unsupported(what: string): DatabaseError {
  return new DatabaseError('BadRequest', `${what} is not supported for serverless accounts.`);
}
