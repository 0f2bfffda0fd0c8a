import { afterEach, describe, test } from 'vitest';
import type { Fault, Swarm } from '../workloads/swarm.ts';
import { expectFound, expectNothingFound, plant, uproot } from './planted-faults.ts';

/* Faults in what readers of changes are told, in splits and merges of ranges, and where regions come and go. */

afterEach(uproot);

describe('in change feeds', () => {
  type Place = { readonly seen: unknown; readonly footings: readonly unknown[] };
  interface Places {
    readonly regained: (place: Place, fate: object) => Place;
    readonly advanced: (place: Place, to: object, restsOn: { clone(): unknown }, fate: object) => Place;
  }
  const plantInPlaces = (change: (places: Places) => Partial<Places>) =>
    plant('engine/change-feed/change-position.ts', async (original) => {
      const places = await original<Places>();
      return { ...places, ...change(places) };
    });

  test('a reader is taken to have seen whatever its region had', async () => {
    plantInPlaces(({ advanced }) => ({
      advanced: (place, to, restsOn, fate) =>
        advanced(place, { ...to, seen: restsOn.clone() }, restsOn, fate),
    }));
    await expectFound('I17 change feeds miss nothing');
  });

  test('nobody goes back when a region is lost', async () => {
    plantInPlaces(({ regained }) => ({
      regained: (place, fate) => regained({ ...place, footings: [] }, fate),
    }));
    // Links are slow, so a disk takes writes with it; few items are written again after that.
    const wiped = (swarm: Swarm): Swarm => ({
      ...swarm,
      ...{ account: 'multi', conflicts: 'lastWriter', uniqueValues: 0, defaultTtl: undefined, items: 40 },
      ...{ regions: swarm.regions.slice(0, 3), partitionKeys: 1, withToken: 0, withIfMatch: 0 },
      mix: { create: 0, upsert: 1, replace: 0, patch: 0, delete: 0, read: 0 },
      link: { ...swarm.link, delayMs: 1_000 },
      faults: new Map([['wipe', 2_000]]),
      faultMs: 200,
    });
    await expectFound('I17 change feeds miss nothing', {}, wiped);
  });
});

describe('in splits', () => {
  const splitting = (swarm: Swarm): Swarm => ({
    ...swarm,
    faults: new Map([...swarm.faults, ['split', 3_000]]),
  });

  test('a split forgets tombstones and losers', async () => {
    interface Growing {
      readonly family: number;
      readonly number: number;
      readonly items: {
        readonly dirty: { keysWhere(isWanted: () => boolean): string[] };
        collect(key: string, stable: unknown): void;
      };
      recover(pause: unknown, chunkBytes?: number): Promise<void>;
    }
    plant('partition/partition.ts', async (original) => {
      const { Partition, ...others } = await original<{ Partition: { prototype: Growing } }>();
      const { VersionVector } = await import('../../../src/causality/index.ts');
      const vector = new VersionVector(Array.from({ length: 100 }, (_, place) => [place + 1, 1e9]));
      const { recover } = Partition.prototype;
      Partition.prototype.recover = async function (this: Growing, ...how) {
        await recover.apply(this, how);
        if (this.family === this.number) return;
        // The horizon does not rise, so the partition cannot detect that it has dropped too much.
        for (const key of this.items.dirty.keysWhere(() => true)) this.items.collect(key, vector);
      };
      return { ...others, Partition };
    });
    await expectFound('I9 what was deleted is never visible again', {}, splitting);
  });

  test("a child begins before its parent's last write is in it", async () => {
    plant('partition/partition.ts', async (original) => {
      const { Partition, ...others } = await original<{ Partition: { prototype: object } }>();
      const seal = Reflect.get(Partition.prototype, 'seal') as (reason: unknown) => unknown;
      Object.assign(Partition.prototype, {
        seal(this: object, reason: unknown): void {
          seal.call(this, reason);
        },
      });
      return { ...others, Partition };
    });
    await expectFound(/The partition was split/, {}, splitting);
  });

  test('children number new items as if each were alone', async () => {
    plant('partition/state/applied-position.ts', async (original) => {
      type Position = new (start: unknown, origin: unknown, descent: unknown) => object;
      const { AppliedPosition, ...others } = await original<{ AppliedPosition: Position }>();
      return {
        ...others,
        AppliedPosition: class extends AppliedPosition {
          constructor(start: unknown, origin: unknown) {
            super(start, origin, undefined);
          }
        },
      };
    });
    await expectFound('I4 nothing out of thin air, nothing twice', {}, splitting);
  });

  test('what waits for other regions is let go when its range is split', async () => {
    plant('replication/consistency/commit-positions.ts', async (original) => {
      const { CommitPositions, ...others } = await original<{ CommitPositions: new () => object }>();
      Object.assign(CommitPositions.prototype, { moveOn: () => new CommitPositions() });
      return { ...others, CommitPositions };
    });
    const strong = (swarm: Swarm): Swarm => ({
      ...splitting(swarm),
      account: 'strong',
      leavesLinksCut: false,
      mix: { ...swarm.mix, delete: 0 },
    });
    await expectFound('I11 session token promise', {}, strong);
  });
});

describe('in merges', () => {
  const merging = (swarm: Swarm): Swarm => ({
    ...swarm,
    ...{ account: 'multi', tokens: 'own', throughput: 25_000 },
    link: { ...swarm.link, delayMs: 500 },
    faults: new Map([
      ['split', 3_000],
      ['merge', 1_500],
    ]),
  });

  test('a merge does not wait until all regions have what older tokens name', async () => {
    plant('region/jobs/merges.ts', async (original) => {
      const { Merges } = await original<{ Merges: new (options: object) => object }>();
      const { VersionVector } = await import('../../../src/causality/index.ts');
      return {
        Merges: class extends Merges {
          constructor(options: object) {
            super({ ...options, vectorOf: () => new VersionVector() });
          }
        },
      };
    });
    await expectFound('I11 session token promise', {}, merging);
  });

  test('the lanes of a token ask for nothing', async () => {
    plant('causality/merged-token.ts', async (original) => ({
      ...(await original<object>()),
      withoutLanes: (header: string) => header.replaceAll(/#\d{5,}=\d+/g, ''),
    }));
    await expectFound('session guarantees', {}, merging);
  });

  test('partitions that never were one are read as if their items had different numbers', async () => {
    plant('scan/joined-source.ts', async (original) => {
      const sources = await original<{ JoinedSource: unknown }>();
      return { ...sources, SourcesApart: sources.JoinedSource };
    });
    await expectFound('I7 visible is a function of the set of operations', {}, merging);
  });
});

describe('where regions come and go', () => {
  const busy = (account: Swarm['account'], ...changes: Fault[]) => {
    return (swarm: Swarm): Swarm => ({
      ...swarm,
      account,
      conflicts: 'lastWriter',
      uniqueValues: 0,
      withLists: 0,
      defaultTtl: undefined,
      faults: new Map<Fault, number>([
        ['isolate', 2_000],
        ['degrade', 2_000],
        ...changes.map((change): [Fault, number] => [change, 1_500]),
      ]),
    });
  };

  test('nothing planted, nothing found', async () => {
    const everything = busy(
      'single',
      'addRegion',
      'removeRegion',
      'failOver',
      'takeOffline',
      'restartServer',
    );
    await expectNothingFound([0, 1, 2, 3], everything);
  });

  test('one is listed before it has caught up', async () => {
    await expectFound(
      'I18 only what everybody has is collected',
      { admitsAtOnce: true },
      busy('multi', 'addRegion', 'removeRegion'),
    );
  });

  test('one is removed before the others have what it wrote', async () => {
    plant('region/catching-up.ts', async (original) => ({
      ...(await original<object>()),
      hasAllOf: () => true,
    }));
    await expectFound(
      'I3 acknowledged writes are visible, covered or beaten',
      {},
      busy('multi', 'addRegion', 'removeRegion'),
    );
  });

  test('regions write that are not to', async () => {
    plant('account/topology/region-roles.ts', async (original) => ({
      ...(await original<object>()),
      demandWriteRole: () => undefined,
    }));
    await expectFound('I15 one region writes at a time', {}, busy('single', 'failOver'));
  });
});
