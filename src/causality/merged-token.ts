/**
 * Session tokens of ranges that are several partitions, each with a vector of its own (decision 091). The
 * published form has room for them: a region may be any number, and clients keep the highest position of
 * each. So every partition has a *lane* of numbers, one for each origin, above those of the origins.
 */
import type { Origin, VersionVector } from './version-vector.ts';

/** Numbers in a lane; round, so that 30002 can be read as origin 2 in the lane of partition 2. */
const LANE_WIDTH = 10_000;
/** By so much a version rises with the id of a range: more than epochs do in the life of a session. */
const EPOCHS = 1_000;

const LANES = /#(\d{5,10})=(\d+)/g;

export interface MergedToken {
  readonly epoch: number;
  /**
   * Id of the range whose partitions have the lanes. Of two tokens with different lanes clients keep those
   * with the higher version, and refuse equal ones: so it goes into the version.
   * Later ranges have higher ids.
   */
  readonly lanesOf: string;
  /** Under the origins' own numbers: the vector of a range that was never merged, else nothing. */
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
 * The header with each lane as a token of its own, under its partition's id; the same text when it has none.
 * What is wrong with it is left for `parseSessionTokens` to find.
 */
export function withoutLanes(header: string): string {
  // Every request with a token comes here.
  if (header.search(LANES) < 0) return header;
  const lanes = new Map<number, string>();
  const rest = header.replace(LANES, (_, region: string, n: string) => {
    const id = Math.floor(Number(region) / LANE_WIDTH) - 1;
    lanes.set(id, `${lanes.get(id) ?? `,${id}:0#0`}#${Number(region) % LANE_WIDTH}=${n}`);
    return '';
  });
  return rest + [...lanes.values()].join('');
}
