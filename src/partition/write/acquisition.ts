/** Records with a write how its item came by its unique values, so that regions can judge a race for them. */
import {
  acquisitionOf,
  isOlderItem,
  type Put,
  recordValues,
  type StoredPut,
  withRace,
} from '../../merge/index.ts';
import { candidateOf, type HeldItem } from '../codec/held-item.ts';
import { type Claimants, hiddenRivalsOf, rivalsOf } from '../unique/lost-values.ts';
import type { ItemDraft } from './item-draft.ts';
import type { ReplayRules } from './replay-rules.ts';

interface AcquiringWrite {
  readonly draft: Pick<ItemDraft, 'key' | 'update' | 'previousValues' | 'guard'>;
  readonly put: StoredPut;
  readonly covered: HeldItem | undefined;
}

/** The acquisition of a write of `put` over `covered`; undefined if the container needs none. */
export function acquisitionIn(
  head: Pick<Put, 'dot' | 'context' | 'time'>,
  { draft: { key, update, previousValues, guard }, put, covered }: AcquiringWrite,
  items: Claimants,
  rules: Pick<ReplayRules, 'isOn' | 'correctsRaces' | 'decidesConditions' | 'isStable'>,
): Put['acquisition'] {
  const { unique } = items;
  if (unique === undefined) return undefined;
  const version = candidateOf(covered);
  const shown = version?.incarnation === put.incarnation ? version : undefined;
  const hidden = hiddenRivalsOf(key, put.body, items).flatMap((rival) => candidateOf(rival) ?? []);
  const wasHidden = previousValues !== undefined || (covered?.visible === undefined && isOlderItem(shown));
  // A hidden item can outlast the other regions, or be restored into an account that has only one.
  const isCorrected = rules.correctsRaces() || wasHidden || hidden.some(isOlderItem);
  if (!isCorrected && (put.keeps === true || !(rules.isOn() || version?.acquisition))) return undefined;
  const held = new Set(shown && unique.valuesOf(key, shown.body));
  const values = unique.valuesOf(key, put.body);
  const gained = values.filter((value) => !held.has(value));
  const acquisition = acquisitionOf(head, shown, gained.length === 0);
  if (!isCorrected) return acquisition;
  const added = values.length - gained.length === held.size ? gained : [];
  const staysHidden = wasHidden && rivalsOf(key, put.body, items).some(({ visible }) => visible);
  return withRace(acquisition, shown, {
    replaced:
      previousValues ??
      (shown && gained.length > 0 ? [recordValues(shown.body, unique.allPaths(), added)] : []),
    concedes: staysHidden ? head.context : undefined,
    searchedKey: update?.uniqueKey,
    hidden,
    ranksByPolicy: !rules.isOn(),
    isDecided: gained.length > 0 && guard !== undefined && rules.decidesConditions(),
    isStable: rules.isStable,
  });
}
