import type { PartitionNumber } from '../../../src/log/index.ts';
import type { DeploymentDriver } from '../environment/deployment-driver.ts';
import type { RegionUnderTest } from '../environment/region-under-test.ts';
import type { SimulatedRuntime } from '../environment/simulated-runtime.ts';

interface Copy {
  readonly wipes: number;
  readonly putBack: () => void;
  /** By partition, how many writes of the region's own the copy has at the least. */
  readonly least: ReadonlyMap<PartitionNumber, number>;
  /** And at the most; undefined: wait and see. */
  most: ReadonlyMap<PartitionNumber, number> | undefined;
}

/** By then whatever was on its way to a disk is there, and can be counted. */
const COUNT_AFTER_MS = 2_000;

/**
 * Copies of the regions' disks. One is put back at any time, with one exception: where the region has written
 * something itself that the copy does not have, all others have to know of it, so that the region finds out
 * whoever it meets first. Nor is a region added until then, for that one knows nothing. (Where only some know
 * of it there is a hole: see decision 005.)
 */
export class OldDisks {
  readonly #driver: DeploymentDriver;
  readonly #runtime: SimulatedRuntime;
  readonly #copies = new Map<string, Copy>();
  /** The region that got the last copy, if that lacks writes of its own. */
  #forgetful: string | undefined;

  constructor({
    driver,
    runtime,
  }: { readonly driver: DeploymentDriver; readonly runtime: SimulatedRuntime }) {
    this.#driver = driver;
    this.#runtime = runtime;
  }

  /**
   * Puts a copy back, or makes one for later; says which region needs power now. Undefined when it can do
   * neither. `rests`: nobody writes where the copy is made, until it is put back.
   */
  strike(names: readonly string[], rests: boolean): { readonly powerless?: string } | undefined {
    const driver = this.#driver;
    if (!driver.areDisksWell()) return undefined;
    for (const name of names) {
      const copy = this.#copies.get(name);
      if (copy === undefined || !this.#isOutdated(name, copy)) continue;
      this.#copies.delete(name);
      this.#forgetful = this.#lacking(name, copy).length > 0 ? name : undefined;
      driver.putBack(name, copy.putBack);
      return { powerless: name };
    }
    const [one = ''] = names;
    const region = driver.life(one)?.region;
    const putBack = this.#isOfUse(one) ? undefined : driver.copyDisk(one);
    if (putBack === undefined || region === undefined) return undefined;
    const copy: Copy = { wipes: driver.wipes(one), putBack, least: ownWrites(region), most: undefined };
    this.#copies.set(one, copy);
    if (rests) driver.rest(one);
    void this.#runtime.sleep(COUNT_AFTER_MS, 'count').then(() => {
      const later = driver.life(one)?.region;
      if (later !== undefined && this.#isOfUse(one)) copy.most = ownWrites(later);
    });
    return {};
  }

  /** Whether a region gives its writes numbers that others had, and has not found out yet. */
  get areNumbersReused(): boolean {
    const name = this.#forgetful;
    return name !== undefined && this.#driver.names.includes(name) && this.#driver.isOutdated(name);
  }

  /** Whether there is a copy of the disk that the region still has. */
  #isOfUse(name: string): boolean {
    return this.#copies.get(name)?.wipes === this.#driver.wipes(name);
  }

  #isOutdated(name: string, copy: Copy): boolean {
    const { most } = copy;
    const open = this.#driver.open();
    const region = open.find((life) => life.name === name)?.region;
    if (region === undefined || most === undefined || !this.#isOfUse(name)) return false;
    const { origin } = region;
    const ownIn = (one: RegionUnderTest, number: PartitionNumber) =>
      one.partition(number)?.vector.get(origin) ?? 0;
    const isKnownToAll = (number: PartitionNumber) => {
      const copied = most.get(number) ?? Math.max(...most.values());
      return !this.#driver.churn.isAdding && open.every((life) => ownIn(life.region, number) > copied);
    };
    return this.#lacking(name, copy).every(isKnownToAll);
  }

  /** Where the copy may lack writes of the region's own. A partition that it has not is the child of one. */
  #lacking(name: string, { least }: Copy): PartitionNumber[] {
    const region = this.#driver.life(name)?.region;
    return [...(region === undefined ? [] : ownWrites(region))]
      .filter(([number, n]) => n > (least.get(number) ?? Math.min(...least.values())))
      .map(([number]) => number);
  }
}

/** How many writes of the region's own it has, by partition. */
function ownWrites(region: RegionUnderTest): Map<PartitionNumber, number> {
  const own = new Map<PartitionNumber, number>();
  for (const number of region.partitionNumbers()) {
    own.set(number, region.partition(number)?.vector.get(region.origin) ?? 0);
  }
  return own;
}
