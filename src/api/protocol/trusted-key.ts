import { isLoopback } from '../../runtime/index.ts';
import type { ApiContext, ApiKey } from './protocol.ts';

/** The key that a client has without signing in, if any. `peer` is its address and port. */
export function trustedKeyOf(
  { trustsLoopback, keys }: Pick<ApiContext, 'trustsLoopback' | 'keys'>,
  peer: string,
): ApiKey | undefined {
  if (!trustsLoopback || !isLoopback(peer.replace(/:\d+$/, ''))) return undefined;
  return keys().find(({ isReadOnly }) => !isReadOnly);
}
