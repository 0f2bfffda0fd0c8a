/**
 * A transaction that waits before its commit sees its own writes under other etags and times than they get.
 */
import { type Dot, type HybridTime, unixMs } from '../../causality/index.ts';
import { formatEtag } from '../../resource/index.ts';

/** The `_etag` and `_ts` of all items that one entry writes. */
export interface VersionName {
  readonly etag: string;
  readonly ts: number;
}

export function versionNameOf({ dot, time }: { readonly dot: Dot; readonly time: HybridTime }): VersionName {
  return { etag: formatEtag({ origin: dot.origin, n: dot.n, time }), ts: Math.floor(unixMs(time) / 1000) };
}

/** An etag is distinctive enough to be replaced in JSON text, together with the `_ts` that follows it. */
export function renamedVersion(json: string, seen: VersionName, logged: VersionName): string {
  const etagIn = ({ etag }: VersionName) => JSON.stringify(etag).slice(1, -1);
  const tailOf = (one: VersionName) => `${etagIn(one)}","_attachments":"attachments/","_ts":${one.ts}`;
  return json.replaceAll(tailOf(seen), tailOf(logged)).replaceAll(etagIn(seen), etagIn(logged));
}
