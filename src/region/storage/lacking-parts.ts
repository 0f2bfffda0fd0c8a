/**
 * A seed, or a part that was applied ahead of a seed, can give a region half of a transaction (decision 133).
 * Each partition knows the other parts of its transactions, so the region can tell which it lacks. It does
 * not serve their partitions until they come, from whichever region. The region's other shards tell it the
 * parts that their transactions have in this shard (decision 197).
 *
 * A *transaction part* is what a transaction wrote in one partition. A *seed* is another region's checkpoint
 * of one partition, so it can be ahead of the other partitions here.
 */
import type { AccountState } from '../../account/index.ts';
import type { Dot } from '../../causality/index.ts';
import { holdsPart, lackersOf, partitionsOfPart } from '../../engine/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import { type OtherPart, type PartitionHost, type RequiredPart, rangeNameOf } from '../../partition/index.ts';

export interface LackingPartsOptions {
  readonly directory: { readonly state: AccountState };
  readonly host: Pick<PartitionHost, 'get' | 'numbers'>;
  /** Whether no region has the write, and its own was removed or wiped. */
  readonly isLost: (partition: PartitionNumber, dot: Dot) => boolean;
  readonly warn: (line: string) => void;
}

export class LackingParts {
  readonly #options: LackingPartsOptions;
  /** The lost parts that were reported, by partition and dot. */
  readonly #reported = new Set<string>();
  /**
   * False once no part is missing. Only a skipped or a required part sets it again, because installing a seed
   * restarts the region.
   */
  #mayLack = true;
  /** The batches that are about to be applied without some parts. */
  #skipping = 0;
  /** The latest lacking part of each range and origin. */
  readonly #required = new Map<string, RequiredPart>();

  constructor(options: LackingPartsOptions) {
    this.#options = options;
  }

  /** Notes a batch, `receiving`, that applies one part of a transaction without another. */
  expectSkip(receiving: Promise<unknown>): void {
    this.#mayLack = true;
    this.#skipping++;
    const end = () => void this.#skipping--;
    receiving.then(end, end);
  }

  /** Notes a part of a commit that the region already shows in another partition. */
  require(part: RequiredPart): void {
    this.#required.set(rangeNameOf(part), part);
    this.#mayLack = true;
  }

  /**
   * Whether the partition lacks a part; without an argument, whether any does. All partitions must be open.
   */
  lacks(number?: PartitionNumber): boolean {
    if (!this.#mayLack) return false;
    const lacking = this.#lacking();
    if (number === undefined) return lacking.length > 0;
    const family = this.#options.host.get(number)?.family;
    return lacking.some((part) => part.family === family && this.#lackers(part)?.includes(number) !== false);
  }

  /** The ranges that lack a part, by name. */
  ranges(): string[] {
    const lacking = this.#mayLack ? this.#lacking() : [];
    if (lacking.length === 0) return [];
    const { containers, databases } = this.#options.directory.state;
    return Object.values(containers).flatMap(({ databaseRid, definition, partitions }) =>
      partitions
        .filter((record) => lacking.some((part) => holdsPart(record, part)) && this.lacks(record.number))
        .map(({ id }) => `range ${id} of ${databases[databaseRid]?.id}/${definition.id}`),
    );
  }

  #lacking(): OtherPart[] {
    for (const [name, part] of this.#required)
      if (this.#lackers(part)?.length === 0) this.#required.delete(name);
    const lacking = [...this.#options.host.numbers()]
      .flatMap((number) => this.#options.host.get(number)?.applied.otherParts ?? [])
      .filter((part) => this.#lackers(part)?.length !== 0)
      .concat([...this.#required.values()]);
    this.#mayLack = lacking.length > 0 || this.#skipping > 0;
    return lacking;
  }

  /** The partitions here that lack the part; undefined while that is not known. */
  #lackers(part: OtherPart | RequiredPart): PartitionNumber[] | undefined {
    if ('id' in part) return lackersOf(this.#options.directory.state, this.#options.host, part);
    return partitionsOfPart(this.#options.directory.state, this.#options.host, part)?.filter(
      (number) =>
        this.#options.host.get(number)?.applied.vector.covers(part) !== true && !this.#isLost(number, part),
    );
  }

  /** Waiting would not bring a lost part back, so the range serves without it, and the loss is reported. */
  #isLost(number: PartitionNumber, part: OtherPart): boolean {
    const { host, isLost, warn } = this.#options;
    const partition = host.get(number);
    if (partition === undefined || !isLost(number, part)) return false;
    const name = `${number} ${part.origin} ${part.n}`;
    if (this.#reported.has(name)) return true;
    this.#reported.add(name);
    partition.items.losses.report('failover', undefined, { origin: part.origin, n: part.n });
    warn(`partition ${number} lacks its part of a transaction, which was lost with the region that wrote it`);
    return true;
  }
}
