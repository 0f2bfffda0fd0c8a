/** Maps CQL consistency levels to the account's. */
import type { RequestContext } from '../../../engine/index.ts';
import { refusesStrictly } from '../../protocol/index.ts';
import { refuse } from '../errors.ts';
import type { Request } from '../request.ts';

export function readContextOf({ node, options: { consistency } }: Request): RequestContext {
  if (consistency === undefined) return {};
  if (consistency === 'ONE' || consistency === 'LOCAL_ONE') return { consistency: 'Eventual' };
  if (consistency === 'ANY') refuse('ANY ConsistencyLevel is only supported for writes');
  if (node.context.engine.account.consistency.level !== 'Strong')
    refuseIfStrict(node, `Reads at ${consistency} need an account with Strong consistency`);
  return consistency.endsWith('SERIAL') ? { isSerial: true } : {};
}

export function checkWriteLevel({ node, options }: Request, isConditional: boolean): void {
  if (options.consistency?.endsWith('SERIAL'))
    refuse(`${options.consistency} is not supported as the consistency level of a write`);
  if (!isConditional) return;
  const { account } = node.context.engine;
  if (account.multipleWriteRegions && account.regions.length > 1)
    refuseIfStrict(
      node,
      'Lightweight transactions are not supported on accounts with multiple write regions',
    );
}

function refuseIfStrict({ context }: Request['node'], reason: string): void {
  if (refusesStrictly(context, 'cassandra', reason)) refuse(reason);
}
