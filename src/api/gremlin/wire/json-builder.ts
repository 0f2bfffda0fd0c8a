/**
 * Builds the arrays and objects of a response in steps. Once a step has had its members, a collection is
 * returned empty, and `fill` completes it. So the recursive writers need not be generators.
 */
import type { Json, JsonObject, Steps } from '../../../base/index.ts';
import { MEMBERS_PER_STEP } from './format.ts';

export class JsonBuilder {
  readonly #pending: Steps<void>[] = [];
  #membersLeft = MEMBERS_PER_STEP;

  array<T>(members: readonly T[], write: (member: T) => Json): Json[] {
    const array: Json[] = [];
    this.forEach(members, (member) => array.push(write(member)));
    return array;
  }

  object<T>(members: readonly T[], write: (member: T) => [string, Json]): JsonObject {
    // Without a prototype, `__proto__` is a name like any other.
    const object: JsonObject = Object.create(null);
    this.forEach(members, (member) => {
      const [name, value] = write(member);
      object[name] = value;
    });
    return object;
  }

  /** Visits the members in order, now or during `fill`. */
  forEach<T>(members: readonly T[], visit: (member: T) => void): void {
    this.#membersLeft -= members.length;
    if (this.#membersLeft < 0) this.#pending.push(this.#visitSteps(members, visit));
    else for (const member of members) visit(member);
  }

  *#visitSteps<T>(members: readonly T[], visit: (member: T) => void): Steps<void> {
    for (const member of members) {
      if (--this.#membersLeft < 0) {
        yield;
        this.#membersLeft = MEMBERS_PER_STEP;
      }
      visit(member);
    }
  }

  *fill(): Steps<void> {
    for (let next = this.#pending.pop(); next !== undefined; next = this.#pending.pop()) yield* next;
  }
}
