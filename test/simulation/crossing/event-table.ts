import { changeOf, rangesOf, userContainers } from '../../../src/account/index.ts';
import type { World } from './world.ts';

/** Befalls `region`, calls `meanwhile`, in which another event may befall another region, and then ends. */
type Event = (world: World, region: string, meanwhile: () => Promise<void>) => Promise<void>;

export const EVENTS: Record<string, Event> = {
  async cut(world, region, meanwhile) {
    const heal = world.isolate(region);
    await meanwhile();
    heal();
  },

  async crash(world, region, meanwhile) {
    const heal = world.isolate(region);
    await world.pause();
    world.crash(region);
    if (world.random.chance(0.3)) world.regions.loseStore(region);
    heal();
    await meanwhile();
    await world.regions.launch(region);
  },

  async split({ regions: { directory }, random, attempt }, _region, meanwhile) {
    for (const container of userContainers(directory.state)) {
      const range = random.pick(rangesOf(container));
      if (changeOf(container, range) !== undefined) continue;
      await attempt(
        'split',
        directory.execute({ kind: 'beginSplit', containerRid: container.rid, rangeId: range.id }),
      );
    }
    await meanwhile();
  },

  async role({ regions: { changes }, attempt }, region, meanwhile) {
    await attempt('role', changes.changeRole(region, 'read'));
    await meanwhile();
    await attempt('role', changes.changeRole(region, 'read-write'));
  },

  async offline(world, region, meanwhile) {
    const heal = world.isolate(region);
    await world.pause();
    world.failoversMs.push(world.regions.runtime.elapsedMs);
    await world.regions.changes.takeOffline(region);
    await meanwhile();
    heal();
    await world.regions.changes.bringOnline(region);
  },

  async newRegion({ regions: { changes }, random, attempt }, _region, meanwhile) {
    const adding = changes.add('D');
    await meanwhile();
    await adding;
    if (random.chance(0.5)) await attempt('removal', changes.remove('D', { isForced: false }));
  },

  /** Restores to a moment behind a cut, at which no region had all writes. */
  async restore(world, region, meanwhile) {
    const heal = world.isolate(region);
    await world.pause();
    const atMs = Math.floor(world.regions.runtime.elapsedMs);
    heal();
    await world.pause();
    await world.attempt('backup', world.restores.backUp());
    // A restore waits for a region that is cut off, so it may outlast the event around it.
    world.unfinished.push(world.restores.restoreSome(atMs));
    await meanwhile();
  },
};
