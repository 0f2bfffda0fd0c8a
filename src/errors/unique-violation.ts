import type { JsonObject } from '../base/index.ts';
import { DatabaseError } from './database-error.ts';
import { findCause } from './find-cause.ts';

/** A write, or a new unique key, was refused because two items would share a unique value. */
export class UniqueViolation extends DatabaseError {
  /** The name of a model's unique key, or the position of a key in the `uniqueKeyPolicy`. */
  readonly keyName: string;
  /** The id of an item that has the value. */
  readonly holderId: string;
  /**
   * Only for a model's key: the duplicated value of each path, in the form of an annotated item whose array
   * `values` holds them.
   */
  readonly values: JsonObject | undefined;

  constructor(keyName: string, holderId: string, values?: JsonObject) {
    super(
      'Conflict',
      keyName === HIDDEN_ID
        ? 'An item with this id exists, but a conflict over a unique value hides it.'
        : 'Unique index constraint violation.',
    );
    this.keyName = keyName;
    this.holderId = holderId;
    this.values = values;
  }
}

/** The violation that caused an error of the engine, if any. */
export function uniqueViolationOf(error: unknown): UniqueViolation | undefined {
  return findCause(error, UniqueViolation);
}

/** In place of a key's name: the write would create an item with the id of one that a unique key hides. */
export const HIDDEN_ID = '\0id';

export function isHiddenIdViolation(error: unknown): boolean {
  return uniqueViolationOf(error)?.keyName === HIDDEN_ID;
}
