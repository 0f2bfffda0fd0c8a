import type { JsonObject } from '../../base/index.ts';
import { CommandError } from '../terminal.ts';
import type { ItemRow } from './item-ids.ts';
import type { BadRow } from './text-file.ts';

const SAMPLE = { rows: 1000, characters: 4 << 20 };

/** The first items, and all rows again. An error in reading the sample is thrown again at its place. */
export function sampled(rows: Iterable<ItemRow | BadRow>): [JsonObject[], Iterable<ItemRow | BadRow>] {
  const rest = rows[Symbol.iterator]();
  const first: (ItemRow | BadRow)[] = [];
  let failure: CommandError | undefined;
  try {
    for (let characters = 0; first.length < SAMPLE.rows && characters < SAMPLE.characters;) {
      const { done, value } = rest.next();
      if (done) break;
      first.push(value);
      characters += 'text' in value ? value.text.length : 0;
    }
  } catch (error) {
    if (!(error instanceof CommandError) || first.length === 0) throw error;
    failure = error;
  }
  function* all(): Generator<ItemRow | BadRow> {
    yield* first;
    if (failure !== undefined) throw failure;
    yield* { [Symbol.iterator]: () => rest };
  }
  return [first.flatMap((row) => ('item' in row ? [row.item] : [])), all()];
}
