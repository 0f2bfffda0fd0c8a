/** Adds up what writes pay for the index of each top-level property, and notes which ones queries search. */
import { cut, NAME_LENGTH_MAX } from '../operation-report.ts';

export interface PathCosts {
  readonly api: 'nosql';
  readonly container: string;
  /** `ANY_NAME` if the container's queries have searched more names than the tally holds. */
  readonly name: string;
  requestUnits: number;
  searches: number;
}

export const ANY_NAME = '*';
/** In one process. Writes may fill only half, so that items with ever new names leave room for searches. */
const NAMES_MAX = 20_000;

export class PathTally {
  readonly #rows = new Map<string, PathCosts>();

  noteWritten(container: string, name: string, requestUnits: number): void {
    const row = this.#rowOf(container, name, NAMES_MAX / 2);
    if (row !== undefined) row.requestUnits += requestUnits;
  }

  noteSearched(container: string, name: string): void {
    const row = this.#rowOf(container, name, NAMES_MAX) ?? this.#rowOf(container, ANY_NAME, 2 * NAMES_MAX);
    if (row !== undefined) row.searches++;
  }

  all(): PathCosts[] {
    return [...this.#rows.values()].map((row) => ({ ...row }));
  }

  #rowOf(container: string, name: string, sizeMax: number): PathCosts | undefined {
    const known = this.#rows.get(`${container}\0${name}`);
    if (known !== undefined || this.#rows.size >= sizeMax || name.length > NAME_LENGTH_MAX) return known;
    const row: PathCosts = {
      api: 'nosql',
      container,
      name: cut(name, NAME_LENGTH_MAX),
      requestUnits: 0,
      searches: 0,
    };
    this.#rows.set(`${container}\0${row.name}`, row);
    return row;
  }
}
