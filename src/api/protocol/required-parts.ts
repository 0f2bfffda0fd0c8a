/**
 * Shards apply their parts of a commit at different moments (decision 197). So each shard's snapshot names
 * the parts that it requires of the others, and a snapshot of several shards is whole once none is lacking.
 *
 * A transaction across shards has one *transaction part* in each partition that it writes to. A snapshot that
 * shows one part must show them all. A part's `order` rises within its range and its region (`origin`), so
 * only the highest one of each needs to be tracked.
 */
import type { AccountState } from '../../account/index.ts';
import { type BeginResult, rangeNameOf, shardsOfPart } from '../../engine/index.ts';

type Parts = NonNullable<BeginResult['required']>;

export class RequiredParts {
  /** The part with the highest order, by range and origin. */
  readonly #required = new Map<string, Parts[number]>();
  /** The highest order that a shard's snapshot is known to have, by shard, range and origin. */
  readonly #included = new Map<string, number>();

  get all(): Parts {
    return [...this.#required.values()];
  }

  note(shard: number, required: Parts, included: Parts): void {
    for (const part of required) {
      const name = rangeNameOf(part);
      if (part.order > (this.#required.get(name)?.order ?? 0)) this.#required.set(name, part);
    }
    for (const part of included) this.#included.set(`${shard} ${rangeNameOf(part)}`, part.order);
  }

  /** The parts that each of these shards may lack. */
  lackingIn(account: AccountState, shards: ReadonlySet<number>): Map<number, Parts> {
    const lacking = new Map<number, Parts>();
    for (const [name, part] of this.#required)
      for (const shard of shardsOfPart(account, part) ?? shards) {
        if (shards.has(shard) && (this.#included.get(`${shard} ${name}`) ?? 0) < part.order)
          lacking.set(shard, [...(lacking.get(shard) ?? []), part]);
      }
    return lacking;
  }
}
