/**
 * Session tokens of ranges that consist of several partitions, each with its own vector (decision 091). The
 * published format has room for them: a region id may be any number, and clients keep the highest position of
 * each. So each partition gets a *token lane*: a block of ids above the real origins, one for each origin.
 */
import type { Origin, VersionVector } from './version-vector.ts';

/** The ids in one lane. A round number, so that 30002 reads as origin 2 in the lane of partition 2. */
const LANE_WIDTH = 10_000;
/** The token version rises by this much per range id: more than the epoch rises during one session. */
const EPOCHS = 1_000;

const LANES = /#(\d{5,10})=(\d+)/g;

export interface MergedToken {
  readonly epoch: number;
  /**
   * The id of the range whose partitions have the lanes; later ranges have higher ids. It is part of the
   * version, because clients refuse two tokens with equal versions and different lanes, and else keep the
   * newer's lanes.
   */
  readonly lanesOf: string;
  /** The positions under the real origin ids: the vector of a range that was never merged, and else empty. */
  readonly own: VersionVector;
  /** By id of partition. */
  readonly lanes: ReadonlyMap<string, VersionVector>;
}

/** `origins`: every origin of this membership epoch. */
export function formatMergedToken(rangeId: string, token: MergedToken, origins: readonly Origin[]): string {
  const { epoch, lanesOf, own, lanes } = token;
  let [total, positions] = [0, ''];
  for (const origin of origins) positions += `#${origin}=${own.get(origin)}`;
  for (const [id, vector] of lanes) {
    const first = (Number(id) + 1) * LANE_WIDTH;
    total += vector.total();
    for (const origin of origins) positions += `#${first + origin}=${vector.get(origin)}`;
  }
  return `${rangeId}:${Number(lanesOf) * EPOCHS + epoch}#${total}${positions}`;
}

/**
 * Rewrites the header so that each lane is a token of its own, under its partition's id. A header without
 * lanes is returned unchanged. Validation is left to `parseSessionTokens`.
 */
export function withoutLanes(header: string): string {
  // A fast path, since every request with a token passes here.
  if (header.search(LANES) < 0) return header;
  const lanes = new Map<number, string>();
  const rest = header.replace(LANES, (_, region: string, n: string) => {
    const id = Math.floor(Number(region) / LANE_WIDTH) - 1;
    lanes.set(id, `${lanes.get(id) ?? `,${id}:0#0`}#${Number(region) % LANE_WIDTH}=${n}`);
    return '';
  });
  return rest + [...lanes.values()].join('');
}
