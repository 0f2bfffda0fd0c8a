/**
 * Follows the schema of a MongoDB collection or Cassandra table. What the source gains, such as a column or
 * an index, is added to the target. Nothing is dropped there, so every difference that remains gets a note.
 */
import type { ApiContainer, SchemaPart } from '../data/api-container.ts';
import type { ContainerState } from './state-file.ts';

export interface SchemaSides {
  readonly source: ApiContainer;
  readonly target: ApiContainer;
  readonly state: ContainerState;
  readonly note: (message: string) => void;
}

export class SchemaCopy {
  /** For each write: its rows are in stored form, and `definition` names the columns of their properties. */
  readonly fields = { stored: true, definition: {} };
  readonly #sides: SchemaSides;
  /** The source's schema at the last refresh. */
  #known: string | undefined;
  #refreshed: Promise<unknown> = Promise.resolve();

  constructor(sides: SchemaSides) {
    this.#sides = sides;
  }

  /** Calls resolve in their order. @throws Refusal if a side does not describe its container. */
  refresh(): Promise<void> {
    const refreshed = this.#refreshed.then(() => this.#refresh());
    this.#refreshed = refreshed.catch(() => undefined);
    return refreshed;
  }

  async #refresh(): Promise<void> {
    const { source, target, state, note } = this.#sides;
    const { parts = [], properties } = await source.describe();
    const text = JSON.stringify([parts, properties]);
    if (text === this.#known) return;
    if (this.#known !== undefined) note('the source has changed its schema');
    const presentParts = async () => new Map((await target.describe()).parts);
    let present = await presentParts();
    for (const [name, statement] of parts) {
      // A target that the user has made may lack a part of the first schema on purpose.
      if (present.has(name) || (state.parts?.includes(name) ?? true)) continue;
      const problem = await target.run(statement);
      note(problem === undefined ? `the target gets the ${name}` : `cannot add the ${name}: ${problem}`);
      present = await presentParts();
    }
    for (const difference of schemaDifferences(parts, [...present])) note(difference);
    state.parts = parts.map(([name]) => name);
    this.fields.definition = { properties };
    this.#known = text;
  }
}

/** One sentence for each part in which two schemas differ. */
export function schemaDifferences(source: readonly SchemaPart[], target: readonly SchemaPart[]): string[] {
  const [wanted, present] = [new Map(source), new Map(target)];
  return [...new Set([...wanted.keys(), ...present.keys()])].flatMap((name) => {
    if (!wanted.has(name)) return `only the target has the ${name}`;
    if (!present.has(name)) return `the target lacks the ${name}`;
    return wanted.get(name) === present.get(name) ? [] : `the target differs in the ${name}`;
  });
}
