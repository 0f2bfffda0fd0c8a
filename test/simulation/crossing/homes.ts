/**
 * Sets, moves and removes the homes of the features' containers, and checks I21: no two regions decide for
 * one container.
 *
 * The check knows nothing of terms. A container has a home from the reply that sets one until the request
 * that removes it. Each write that a region logs meanwhile must causally follow all earlier ones of its
 * partition and of its item, wherever they were made, unless a takeover has cancelled them. Only a write that
 * waited for no majority, such as an expiry, may merge after a forced move, which must then be reported.
 */
import { familyOf, userContainers, writeRegions } from '../../../src/account/index.ts';
import { isFenced } from '../../../src/merge/index.ts';
import { decodeEntry } from '../../../src/partition/index.ts';
import type { World } from './world.ts';

const REMOVAL_CHANCE = 0.15;

/** A feature with several containers numbers them. */
const featureOf = (container = ''): string => container.replace(/\d+$/, '');

export class Homes {
  readonly #world: World;
  readonly #homed = new Set<string>();
  /** The durable writes that regions have made, each with its place in the order of all appends. */
  readonly #writes = [];
  #appendCount = 0;

  constructor(world: World) {
    this.#world = world;
  }

  async setAll(): Promise<void> {
    const { features, regions, random } = this.#world;
    for (const { name } of features) await this.#change(name, random.pick(regions.names));
  }

  async keepChanging(isOver: () => boolean): Promise<void> {
    const { features, regions } = this.#world;
    const random = regions.random.split('homes');
    while (!isOver()) {
      const region = random.chance(REMOVAL_CHANCE)
        ? null
        : random.pick(writeRegions(regions.directory.state)).name;
      await this.#change(random.pick(features).name, region);
      await regions.runtime.sleep(random.between(20, 200) * features.length, 'next home');
    }
  }

  async #change(feature: string, region: string | null): Promise<void> {
    const { regions, attempt } = this.#world;
    const record = userContainers(regions.directory.state).findLast(
      ({ definition }) => featureOf(definition.id) === feature,
    );
    // A copy is replacing the collection.
    if (record === undefined) return;
    const name = record.definition.id;
    if (region === null) this.#homed.delete(name);
    const change = async () => {
      await regions.changes.setHome(record.rid, region);
      const isCurrent = regions.directory.state.containers[record.rid]?.definition.id === name;
      if (region !== null && isCurrent) this.#homed.add(name);
      this.#world.tell(`the home of ${name} is ${region}`);
    };
    await attempt(`home of ${name}`, change());
  }

  /** Call it when a region appends to a partition's log, and its result for each durable entry of its own. */
  noteAppend(region: string, partition: number, atMs: number): (bytes: Uint8Array) => void {
    const { revision } = this.#world.regions.directory.state;
    const { rid, definition, partitions } = this.#world.containerOf(partition) ?? {};
    const record = partitions?.find(
      ({ number, ancestors }) => number === partition || ancestors?.includes(partition),
    );
    const name = definition?.id;
    const append = {
      region,
      name,
      atMs,
      revision,
      family: record && familyOf(record),
      isHomed: this.#homed.has(name),
      order: this.#appendCount++,
    };
    return (bytes) => {
      for (const { itemKey, operation } of decodeEntry(bytes).changes)
        this.#writes.push({ ...append, itemKey, operation, places: [partition, `${rid} ${itemKey}`] });
    };
  }

  judge(feature: string): string[] {
    const { failovers = [], fencing } = this.#world.regions.directory.state;
    const isCancelled = ({ family, itemKey, operation }) =>
      isFenced(fencing.fences[family] ?? [], itemKey, operation);
    const writes = this.#writes
      .filter((write) => featureOf(write.name) === feature && !isCancelled(write))
      .sort((a, b) => a.order - b.order);
    if (!this.#writes.some(({ isHomed }) => isHomed)) return ['no write had a home'];
    const isExcused = (earlier, later) =>
      !earlier.operation.isDecided &&
      failovers.some(
        ({ id, homes }) =>
          earlier.revision < id &&
          id <= later.revision &&
          homes?.some(({ container }) => container === later.name),
      );
    const lastByPlace = new Map();
    for (const write of writes) {
      for (const place of write.places) {
        const lastByRegion = lastByPlace.get(place) ?? new Map();
        lastByPlace.set(place, lastByRegion.set(write.region, write));
        const unseen = [...lastByRegion.values()].find(
          (last) =>
            last !== write && !write.operation.context.covers(last.operation.dot) && !isExcused(last, write),
        );
        const describe = ({ region, atMs }) => `${region} at ${Math.round(atMs)} ms`;
        if (write.isHomed && unseen)
          return [`I21 one region decides: ${describe(write)} lacked a write of ${describe(unseen)}`];
      }
    }
    return [];
  }
}
