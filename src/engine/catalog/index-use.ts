/** Tells the report what each top-level property's index costs, and whether a query searches it. */
import { MemberCursor } from '../../base/index.ts';
import { changedTerms, type TermCounter } from '../../index/index.ts';
import { SYSTEM_PROPERTIES } from '../../resource/index.ts';
import type { ContainerPath } from '../messages.ts';
import { TERM_CHARGE } from '../requests/charge.ts';
import type { RefusalLog } from '../strict-refusals.ts';

type Costs = NonNullable<RefusalLog['costs']>;

/** The further members of a wide item are left out, so that a write does not block other requests. */
const MEMBERS_MAX = 1000;

export class IndexUse {
  readonly #costs: Costs;
  readonly #place: ContainerPath;
  readonly #needed: ReadonlySet<unknown>;

  /** `keyPaths` should stay indexed, whether or not a query names them. */
  constructor(costs: Costs, place: ContainerPath, keyPaths: readonly (readonly string[])[]) {
    this.#costs = costs;
    this.#place = place;
    this.#needed = new Set(['id', ...SYSTEM_PROPERTIES, ...keyPaths.map(([name]) => name)]);
  }

  searched(names: readonly string[]): void {
    for (const name of names) this.#costs.noteSearched(this.#place, name);
  }

  written(counter: TermCounter, old: Buffer | undefined, now: Buffer | undefined): void {
    const [before, after] = [this.#termsByName(counter, old), this.#termsByName(counter, now)];
    for (const name of new Set([...before.keys(), ...after.keys()])) {
      const count = changedTerms(before.get(name) ?? [], after.get(name) ?? []);
      if (count > 0) this.#costs.noteIndexed(this.#place, name, count * TERM_CHARGE);
    }
  }

  #termsByName(counter: TermCounter, text: Buffer | undefined): Map<string, readonly number[]> {
    const terms = new Map<string, readonly number[]>();
    for (const member = text && new MemberCursor(text); member?.next() && terms.size < MEMBERS_MAX;) {
      const name = member.name();
      if (!this.#needed.has(name)) terms.set(name, counter.termsOfMember(member));
    }
    return terms;
  }
}
