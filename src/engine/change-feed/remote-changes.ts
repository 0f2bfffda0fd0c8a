/**
 * The change feed of a partition that another shard holds.
 *
 * The other shard is asked as a client would ask it. So the reader's position (`place`) is encoded as a
 * signed continuation token (`etag`), and the next position is decoded from the token in the answer.
 */
import type { PartitionRecord } from '../../account/index.ts';
import { assert } from '../../base/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import type { ContainerHandle } from '../catalog/container-handle.ts';
import { EVERYTHING } from '../catalog/container-handle.ts';
import { rangeGone } from '../catalog/region-partitions.ts';
import { intersectRanges } from '../feeds/feed-token.ts';
import type { OtherShards } from '../items-interface.ts';
import type { ChangeRequest, ChangeResult } from '../messages.ts';
import type { TokenSeal } from '../requests/token-seal.ts';
import type { ChangePosition } from './change-position.ts';
import { decodeChangeToken, encodeChangeToken } from './change-token.ts';

export interface RemoteChangesOptions {
  readonly runtime: Runtime;
  readonly seal: TokenSeal;
  readonly otherShards?: OtherShards | undefined;
}

/** Reads from `place`, or else from the request's start. Returns the page and the position after it. */
export async function readRemoteChanges(
  { runtime, seal, otherShards }: RemoteChangesOptions,
  { handle, record, place }: { handle: ContainerHandle; record: PartitionRecord; place?: ChangePosition },
  // A forwarded request carries the time of another region's clock.
  { rangeId: _, requestedAtMs: __, ...request }: ChangeRequest & { readonly roomBytes: number },
): Promise<ChangeResult & { readonly place: ChangePosition }> {
  assert(otherShards !== undefined, 'the only shard holds all partitions');
  const identity = { container: handle.record.rid, mode: request.mode };
  const etag = place && encodeChangeToken(seal, identity, { madeMs: runtime.nowMs(), places: [place] });
  const result = await otherShards.changes({
    ...request,
    epkRange: intersectRanges(record.range, request.epkRange ?? EVERYTHING) ?? record.range,
    start: etag === undefined ? request.start : { kind: 'etag', etag },
  });
  const [next] = decodeChangeToken(seal, identity, result.etag).places;
  if (next?.rangeId !== record.id) throw rangeGone();
  return { ...result, place: next };
}
