/**
 * Two regions each insert an item for one unique value, and go on to update "the item with this value". One
 * server would have refused one insert, and run all those *keyed updates* on the other item. So the winner
 * absorbs the loser's, as it absorbs an upsert (revision.ts). An update that named the loser's id would have
 * found nothing there, so it loses with the insert.
 */
import { EMPTY_ITEM, type ItemState, visiblePut } from '../item-state.ts';
import { emptyHistory, type Step } from '../replay/history.ts';

const searchedKeyOf = ({ acquisition }: Step) => acquisition?.race?.searchedKey;

/** The unique key of a new item's first keyed update, and a body with the values that it searched for. */
export function keyedUpdateOf(
  state: ItemState,
): { readonly uniqueKey: string; readonly body: Uint8Array } | undefined {
  const uniqueKey = state.history?.steps.map(searchedKeyOf).find((name) => name !== undefined);
  const version = uniqueKey === undefined ? undefined : visiblePut(state);
  return uniqueKey !== undefined && version?.acquisition?.isInsert
    ? { uniqueKey, body: version.body }
    : undefined;
}

/** Stale states: one with only the keyed updates of that key, and one with the item's other writes. */
export function splitKeyedUpdates(state: ItemState): { readonly keyed: ItemState; readonly rest: ItemState } {
  const { history = emptyHistory(state) } = state;
  const name = keyedUpdateOf(state)?.uniqueKey;
  const isKeyed = (step: Step) => name !== undefined && searchedKeyOf(step) === name;
  return {
    keyed: { ...state, history: { ...emptyHistory(EMPTY_ITEM), steps: history.steps.filter(isKeyed) } },
    rest: { ...state, history: { ...history, steps: history.steps.filter((step) => !isKeyed(step)) } },
  };
}
