/** A token with its range id, as `{range}:{version}#{globalLsn}#{region}={lsn}…`. */
const VECTOR_TOKEN = /^(\d+):(\d{1,15})#(\d{1,15})((?:#\d+=\d{1,15})*)$/;

/**
 * Raises the token `answered` so that none of its numbers is below that of `asked`. In direct mode the .NET
 * and Java clients take a lower number as a sign of a lagging replica, and retry until they give up. They
 * merge the two tokens by the same maxima afterwards, so their session does not change.
 *
 * `startsEachVersion` is set for a client that accepts any global LSN in a token of a newer version.
 */
export function coveringToken(answered: string, asked: string, startsEachVersion: boolean): string {
  if (answered === asked) return answered;
  const [, rangeId, version, global, positions] = VECTOR_TOKEN.exec(answered) ?? [];
  const [, , askedVersion, askedGlobal, askedPositions] = VECTOR_TOKEN.exec(asked) ?? [];
  if (positions === undefined || askedPositions === undefined) return answered;
  const floors = new Map(pairsOf(askedPositions));
  const isNewStart = startsEachVersion && Number(version) > Number(askedVersion);
  let text = `${rangeId}:${version}#${Math.max(Number(global), isNewStart ? 0 : Number(askedGlobal))}`;
  for (const [region, n] of pairsOf(positions)) text += `#${region}=${Math.max(n, floors.get(region) ?? 0)}`;
  return text;
}

function pairsOf(positions: string): [region: string, n: number][] {
  return positions
    .split('#')
    .slice(1)
    .map((pair) => {
      const equals = pair.indexOf('=');
      return [pair.slice(0, equals), Number(pair.slice(equals + 1))];
    });
}
