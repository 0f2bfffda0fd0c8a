/**
 * An item expires `ttl` seconds after its last write, and a copy is a write. In a NoSQL container of Orrery,
 * the item therefore keeps its `_ts`. For any other target, the copy shortens `ttl` by the item's age.
 */
import { doubleOf, type Json } from '../../base/index.ts';
import { type ItemWrite, memberOf, withMember } from './feed-page.ts';

/** The `defaultTtl` of both containers. */
interface Lifetimes {
  readonly source: number;
  readonly target: number;
  /** MongoDB stores a document's `ttl` field under another name. */
  readonly name: 'ttl' | '~ttl';
}

/** How the times of expiry reach the target. */
export type Expiry = Lifetimes | 'timestamps';

/** An item that `--follow` copies at once stays as it is. */
const SLACK_SECONDS = 2;

/** How long an item lives after a write; infinite if it never expires. */
export function lifetimeOf(own: Json | undefined, defaultTtl: Json | undefined): number {
  const given = doubleOf(own) ?? 0;
  const ttl = Number.isInteger(given) && (given > 0 || given === -1) ? given : Number(defaultTtl);
  return typeof defaultTtl === 'number' && ttl > 0 ? ttl : Number.POSITIVE_INFINITY;
}

export function withExpiry(item: ItemWrite, expiry: Expiry, nowMs: number): ItemWrite {
  if (expiry === 'timestamps') return { ...item, body: withMember(item.body, '_ts', item.changedSeconds) };
  const { source, target, name } = expiry;
  const own = memberOf(item.body, name);
  const left = item.changedSeconds + lifetimeOf(own, source) - Math.floor(nowMs / 1000);
  if (!Number.isFinite(left) || Math.abs(left - lifetimeOf(own, target)) <= SLACK_SECONDS) return item;
  return { ...item, body: withMember(item.body, 'ttl', Math.max(1, left)) };
}
