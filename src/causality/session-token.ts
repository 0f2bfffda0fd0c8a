import { DatabaseError } from '../errors/index.ts';
import { ORIGIN_MAX, VersionVector } from './version-vector.ts';

/**
 * A client's position in one physical partition, in the vector form that the SQL protocol publishes:
 * `{version}#{globalLsn}#{region}={lsn}#…`, where region is an origin and lsn its counter. Clients refuse two
 * tokens of one version with different sets of regions, and compare local LSNs as decimal text. So all
 * origins are always listed, even those at 0, and without leading zeros.
 */
export interface SessionToken {
  /** See `tokenVersion`. Rises whenever the set of origins changes. */
  readonly version: number;
  readonly vector: VersionVector;
}

/** Room for the epoch, and for what a merged range adds to it. */
const VERSIONS_PER_GENERATION = 100_000_000;

/**
 * The version of a container's tokens. Clients keep tokens by the container's name, so the version also
 * holds a `generation`: a positive number that is higher for a container that was created later.
 */
export function tokenVersion(generation: number, epoch: number): number {
  return generation * VERSIONS_PER_GENERATION + epoch;
}

/** The header without the tokens of earlier containers. A token without a generation stays. */
export function withoutEarlierGenerations(header: string, generation: number): string {
  const isCurrent = (token: string) => {
    const version = versionOf(token);
    return !(version >= VERSIONS_PER_GENERATION && version < tokenVersion(generation, 0));
  };
  if (header.includes(',')) return header.split(',').filter(isCurrent).join(',');
  return isCurrent(header) ? header : '';
}

function versionOf(token: string): number {
  return Number.parseInt(token.slice(token.indexOf(':') + 1), 10);
}

/** `origins`: every origin of this membership epoch. */
export function formatSessionToken(rangeId: string, token: SessionToken, origins: readonly number[]): string {
  let text = `${rangeId}:${token.version}#${token.vector.total()}`;
  for (const origin of origins) text += `#${origin}=${token.vector.get(origin)}`;
  return text;
}

/**
 * The writes that a session-token header requires of one range: the join of its tokens for `rangeIds`, which
 * are the range and its ancestors. Undefined if it names none of them. Simple tokens (`0:5`) carry no vector
 * and require nothing.
 * @throws DatabaseError `BadRequest` when the header is not a list of tokens.
 */
export function parseSessionTokens(header: string, rangeIds: readonly string[]): VersionVector | undefined {
  let demand: VersionVector | undefined;
  for (const part of header.split(',')) {
    const colon = part.indexOf(':');
    if (colon <= 0) throw malformed(header);
    if (!rangeIds.includes(part.slice(0, colon).trim())) continue;
    const vector = parseVector(part.slice(colon + 1));
    if (demand === undefined) demand = vector;
    else demand.join(vector);
  }
  return demand;
}

/**
 * Merges headers that regions have produced into one, with one token for each range. As in the clients, the
 * token with the highest version decides which positions are listed.
 */
export function joinSessionTokens(headers: Iterable<string>): string {
  const byRange = new Map<string, string>();
  for (const header of headers) {
    for (const token of header.split(',')) {
      const rangeId = token.slice(0, token.indexOf(':'));
      const before = byRange.get(rangeId);
      byRange.set(rangeId, before === undefined ? token : joinTokens(before, token));
    }
  }
  return [...byRange.values()].join(',');
}

/** The global LSNs that exceed the sum of their token's positions, by range id. No region issues those. */
export function excessLsns(header: string): Map<string, number> {
  const lsns = new Map<string, number>();
  for (const token of header.split(',')) {
    const { rangeId, positions } = partsOf(token.trim());
    const lsn = Number(token.split('#')[1]);
    const sum = [...positions.values()].reduce((total, n) => total + n, 0);
    if (Number.isSafeInteger(lsn) && lsn > sum) lsns.set(rangeId, lsn);
  }
  return lsns;
}

function joinTokens(one: string, other: string): string {
  const [a, b] = [partsOf(one), partsOf(other)];
  const [newer, older] = a.version >= b.version ? [a, b] : [b, a];
  let [own, inLanes, text] = [0, 0, ''];
  for (const [region, position] of newer.positions) {
    const n = Math.max(position, older.positions.get(region) ?? 0);
    // Lanes (see merged-token.ts) count all writes, the range's own included, so the sums are not added.
    if (region > ORIGIN_MAX) inLanes += n;
    else own += n;
    text += `#${region}=${n}`;
  }
  return `${newer.rangeId}:${newer.version}#${Math.max(own, inLanes)}${text}`;
}

function partsOf(token: string): { rangeId: string; version: number; positions: Map<number, number> } {
  const [rangeId = '', version, , ...locals] = token.split(/[:#]/);
  const pairs = locals.map((local) => local.split('=').map(Number) as [number, number]);
  return { rangeId, version: Number(version), positions: new Map(pairs) };
}

function parseVector(text: string): VersionVector {
  const [version, global, ...locals] = text.trim().split('#');
  if (!/^-?\d{1,18}$/.test(version ?? '')) throw malformed(text);
  if (global !== undefined && !/^-?\d{1,16}$/.test(global)) throw malformed(text);
  const vector = new VersionVector();
  for (const local of locals) {
    const match = /^(\d{1,4})=(-?\d{1,15})$/.exec(local);
    if (match === null) throw malformed(text);
    const origin = Number(match[1]);
    if (origin < 1 || origin > ORIGIN_MAX) throw malformed(text);
    vector.advance(origin, Math.max(0, Number(match[2])));
  }
  return vector;
}

function malformed(text: string): DatabaseError {
  return new DatabaseError('BadRequest', `The session token provided '${text.slice(0, 200)}' is invalid.`);
}
