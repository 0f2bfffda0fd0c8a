/** Maps CQL consistency levels to the account's. */
import { type AccountState, hubOf } from '../../../account/index.ts';
import type { RequestContext } from '../../../engine/index.ts';
import { refuse } from '../errors.ts';
import type { Request } from '../request.ts';

/**
 * The one region that runs lightweight transactions. With several write regions it is the oldest, whatever
 * the failover priorities: a successor could lack transactions that a disconnected region still applies.
 */
function serialRegion(account: AccountState): string {
  if (!account.multipleWriteRegions) return hubOf(account).region;
  return account.regions.reduce((oldest, region) => (region.origin < oldest.origin ? region : oldest)).name;
}

export function readContextOf({ node, options: { consistency } }: Request): RequestContext {
  if (consistency === undefined) return {};
  if (consistency === 'ONE' || consistency === 'LOCAL_ONE') return { consistency: 'Eventual' };
  if (consistency === 'ANY') refuse('ANY ConsistencyLevel is only supported for writes');
  const {
    engine: { account },
    strict,
  } = node.context;
  if (strict && account.consistency.level !== 'Strong')
    refuse(`Reads at ${consistency} need an account with Strong consistency`);
  return consistency.endsWith('SERIAL') ? { servedBy: serialRegion(account) } : {};
}

export function checkWriteLevel({ node, options }: Request, isConditional: boolean): void {
  if (options.consistency?.endsWith('SERIAL'))
    refuse(`${options.consistency} is not supported as the consistency level of a write`);
  if (!isConditional) return;
  const { engine, strict } = node.context;
  if (strict && engine.account.multipleWriteRegions && engine.account.regions.length > 1)
    refuse('Lightweight transactions are not supported on accounts with multiple write regions');
  const region = serialRegion(engine.account);
  // With one write region, the engine refuses writes elsewhere.
  if (engine.account.multipleWriteRegions && region !== engine.region)
    refuse(`Lightweight transactions run only in data center '${region}'`);
}
