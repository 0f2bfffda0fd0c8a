/** The two versions of a conflict, read and written through the container's own API. */
import { tolerate } from '../api/http.ts';
import { keyHeader, keyOf } from '../api/items.ts';
import { type Item, itemText, jsonOf, parseItem } from '../api/json.ts';
import { indent, membersOf, objectText } from '../api/json-text.ts';
import { pathOf, sql } from '../api/sql.ts';
import type { Api } from '../api/types.ts';
import type { ItemSource } from '../explorer/item-source.ts';

export interface Origin {
  region: string | null;
  timeMs: number;
}

/** An entry of the conflicts feed with its details; see docs/reference/merge-rules.md. */
export interface Conflict {
  id: string;
  content: string;
  operationType: string;
  details: Origin & { rule: string; winner: (Origin & { content: string }) | null };
}

/** Null: that side has no item. */
export interface Versions {
  winner: Item | null;
  loser: Item | null;
}

export async function decodeVersions(source: ItemSource, conflict: Conflict): Promise<Versions> {
  const { content, operationType, details } = conflict;
  const { api, reader } = source.scope;
  const [winner, loser] = await Promise.all([
    details.winner && source.decode(details.winner.content),
    operationType === 'delete' ? null : source.decode(content),
  ]);
  // A range deletion hides a row that is still stored, and the drop of a vertex hides its edges.
  const canHide = api === 'cassandra' || api === 'gremlin';
  const isHidden = canHide && winner && !(await source.read(reader, source.addressOf(winner)));
  return { winner: isHidden ? null : winner, loser };
}

/** The winner's text, with the fields that only the loser has. */
export function draftMerge(api: Api, { winner, loser }: Versions): string {
  if (!winner || !loser) return itemText(winner ?? loser);
  // A Table property's annotation belongs to its value.
  const ownerOf = (name: string) => (api === 'table' ? name.replace(/@odata\.type$/, '') : name);
  const merged = (kept: string, lost: string, nested?: string): string => {
    const [own, others] = [new Map(membersOf(kept)), new Map(membersOf(lost))];
    if (nested) own.set(nested, merged(own.get(nested) ?? '{}', others.get(nested) ?? '{}'));
    return objectText([...own, ...[...others].filter(([name]) => !own.has(ownerOf(name)))]);
  };
  return indent(merged(jsonOf(winner), jsonOf(loser), api === 'gremlin' ? 'properties' : undefined));
}

/**
 * Writes `outcome`, which is one of the versions or the text of a merge, unless the winner has changed
 * meanwhile. Then ends the conflict.
 */
export async function resolve(
  source: ItemSource,
  conflict: Conflict,
  { winner, loser }: Versions,
  outcome: Item | string | null,
): Promise<void> {
  const { scope } = source;
  const base = winner ?? undefined;
  const isHidden = conflict.details.rule === 'uniqueKey';
  if (
    (isHidden || !outcome) &&
    !winner &&
    loser &&
    (await source.read(scope.writer, source.addressOf(loser)))
  )
    throw new Error('The item was created again. Review the conflict first.');
  if (typeof outcome === 'string')
    await ((isHidden && loser && source.replaceHidden?.(outcome, loser)) || source.save(outcome, base));
  // Even an unchanged winner is saved: a disconnected region may be discarding it as its own loser.
  else if (outcome) await (source.restore?.(outcome, base) ?? source.save(jsonOf(outcome), base));
  else if (winner) await source.remove(winner);
  const headers = keyHeader(keyOf(scope, parseItem(conflict.content)));
  await sql(scope.writer, 'DELETE', pathOf(scope, 'conflicts', conflict.id), undefined, headers).catch(
    tolerate(404),
  );
}
