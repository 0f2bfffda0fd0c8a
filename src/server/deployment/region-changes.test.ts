import { afterEach, describe, expect, test } from 'vitest';
import { PATH, RegionPlanet, type RegionPlanetOptions } from '../../../test/kit/region-planet.ts';
import { AutomaticFailover } from './automatic-failover.ts';

let planet: RegionPlanet;

async function begin(options: RegionPlanetOptions = {}): Promise<void> {
  planet = await RegionPlanet.open(options);
}
afterEach(async () => {
  await planet.close();
  expect(planet.failures).toEqual([]);
});

const STRONG = { level: 'Strong', stalenessOperations: 100_000, stalenessSeconds: 300 } as const;

const listed = () =>
  planet.directory.state.regions.filter(({ phase }) => phase === undefined).map(({ name }) => name);

/** Ids of items that were acknowledged, written one after the other by a client that follows the account. */
class Writer {
  readonly acknowledged: string[] = [];
  refused = 0;
  #isStopped = false;
  #work: Promise<void> = Promise.resolve();

  start(): void {
    this.#work = this.#run();
  }

  async #run(): Promise<void> {
    for (let n = 0; !this.#isStopped; n++) {
      await planet.runtime.sleep(5, 'write');
      const [writer = ''] = planet.directory.state.regions.map(({ name }) => name);
      if (!planet.isUp(writer)) continue;
      try {
        await planet.write(writer, `i${n}`, n);
        this.acknowledged.push(`i${n}`);
      } catch {
        this.refused += 1;
      }
    }
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await planet.until(this.#work);
  }
}

/** Which of the items the region lacks. */
async function lacking(region: string, ids: readonly string[]): Promise<string[]> {
  const missing: string[] = [];
  for (const id of ids) {
    if ((await planet.until(planet.read(region, id))) === undefined) missing.push(id);
  }
  return missing;
}

describe('a region that is added', () => {
  test('is listed once it has everything, while others write on', async () => {
    await begin({ multipleWriteRegions: true });
    const writer = new Writer();
    writer.start();
    await planet.run(500);
    const before = [...writer.acknowledged];
    const adding = planet.changes.add('D');
    await planet.run(30);
    expect(listed()).toEqual(['A', 'B', 'C']);
    expect(await planet.until(adding)).toBe('D');
    expect(listed()).toEqual(['A', 'B', 'C', 'D']);
    expect(await lacking('D', before)).toEqual([]);
    await writer.stop();
    expect(writer.refused).toBe(0);
    await planet.until(planet.write('D', 'own', 1));
    await planet.run(500);
    expect(await lacking('A', ['own'])).toEqual([]);
  });

  test('waits for those who know, however long they are away', async () => {
    await begin({ regions: ['A'] });
    await planet.until(planet.write('A', 'x', 1));
    planet.cut('A', 'D');
    const adding = planet.changes.add('D');
    await planet.run(60_000);
    expect(listed()).toEqual(['A']);
    planet.heal();
    await planet.until(adding);
    await planet.run(20_000);
    expect(listed()).toEqual(['A', 'D']);
    expect(await planet.until(planet.read('D', 'x'))).toBe(1);
  });

  test('joins the quorum set of a Strong account', async () => {
    await begin({ regions: ['A'], consistency: STRONG });
    await planet.until(planet.write('A', 'x', 1));
    await planet.until(planet.changes.add('B'));
    await planet.until(planet.write('A', 'x', 2));
    expect(planet.directory.state.quorum.origins).toEqual([1, 2]);
    expect(await planet.until(planet.read('B', 'x'))).toBe(2);
  });
});

describe('a region that is removed', () => {
  test('leaves its writes to the others, and its name to another one', async () => {
    await begin({ multipleWriteRegions: true });
    await Promise.all(['x', 'y', 'z'].map((id) => planet.until(planet.write('C', id, id))));
    expect(await planet.until(planet.changes.remove('C', { isForced: false }))).toEqual({ isDrained: true });
    expect(listed()).toEqual(['A', 'B']);
    expect(await lacking('A', ['x', 'y', 'z'])).toEqual([]);
    await planet.until(planet.changes.add('C'));
    expect(await lacking('C', ['x', 'y', 'z'])).toEqual([]);
    await planet.until(planet.write('C', 'new', 1));
    await planet.run(500);
    expect(await lacking('B', ['new'])).toEqual([]);
  });

  test('waits for those that do not answer: one disk with what it wrote can be lost as well', async () => {
    await begin({ multipleWriteRegions: true });
    planet.crash('B');
    await planet.until(planet.write('C', 'x', 1));
    const removal = planet.changes.remove('C', { isForced: false });
    await planet.run(10_000);
    expect(planet.isUp('C')).toBe(true);
    await planet.start('B');
    expect(await planet.until(removal)).toEqual({ isDrained: true });
    await planet.until(planet.wipe('A'));
    expect(await lacking('B', ['x'])).toEqual([]);
  });

  test('stays when nobody can get what it wrote, unless somebody insists', async () => {
    await begin({ multipleWriteRegions: true });
    planet.isolate('C');
    await planet.until(planet.write('C', 'x', 1));
    const removal = planet.refusal(planet.changes.remove('C', { isForced: false }));
    expect(await removal).toBe('ServiceUnavailable');
    planet.heal();
    await planet.run(20_000);
    expect(listed()).toEqual(['A', 'B', 'C']);
    planet.isolate('C');
    await planet.until(planet.write('C', 'y', 1));
    expect(await planet.until(planet.changes.remove('C', { isForced: true }))).toEqual({ isDrained: false });
    planet.heal();
    expect(await lacking('A', ['x', 'y'])).toEqual(['y']);
  });

  test('is offline as before when that fails', async () => {
    await begin({ multipleWriteRegions: true });
    planet.isolate('C');
    await planet.until(planet.write('C', 'x', 1));
    await planet.until(planet.changes.takeOffline('C'));
    const before = planet.directory.state.regions;
    expect(await planet.refusal(planet.changes.remove('C', { isForced: false }))).toBe('ServiceUnavailable');
    expect(planet.directory.state.regions).toEqual(before);
  });

  test('must answer, unless somebody insists', async () => {
    await begin({ multipleWriteRegions: true });
    planet.crash('C');
    expect(await planet.refusal(planet.changes.remove('C', { isForced: false }))).toBe('Conflict');
    await planet.until(planet.changes.remove('C', { isForced: true }));
    expect(listed()).toEqual(['A', 'B']);
  });
});

describe('the write region', () => {
  test.each([undefined, STRONG])('moves without losing a write (%j)', async (consistency) => {
    await begin(consistency === undefined ? {} : { consistency });
    const writer = new Writer();
    writer.start();
    for (const next of ['B', 'C', 'A']) {
      await planet.run(1_000);
      await planet.until(planet.changes.failOver(next));
      expect(listed()[0]).toBe(next);
    }
    await planet.run(3_000);
    await writer.stop();
    await planet.run(3_000);
    expect(writer.acknowledged.length).toBeGreaterThan(20);
    for (const region of ['A', 'B', 'C']) expect(await lacking(region, writer.acknowledged)).toEqual([]);
    expect(await planet.refusal(planet.write('B', 'x', 1))).toBe('WriteForbidden');
  });

  test('stays where it is when its successor cannot be reached, and goes on writing', async () => {
    await begin();
    planet.isolate('B');
    await planet.until(planet.write('A', 'x', 1));
    const startMs = planet.runtime.elapsedMs;
    expect(await planet.refusal(planet.changes.failOver('B'))).toBe('ServiceUnavailable');
    expect(planet.runtime.elapsedMs - startMs).toBeLessThan(60_000);
    expect(listed()[0]).toBe('A');
    await planet.until(planet.write('A', 'x', 2));
  });

  test.each(['is split', 'is deleted'])(
    'moves also where a range %s while its successor comes near',
    async (how) => {
      await begin();
      planet.isolate('B');
      await planet.until(planet.write('A', 'x', 1));
      const moving = planet.changes.failOver('B');
      moving.catch(() => undefined);
      // The first attempt is over: nobody waits for it while no region writes.
      await planet.run(7_000);
      const [rid = ''] = Object.keys(planet.directory.state.containers);
      await planet.until(
        planet.directory.execute(
          how === 'is split'
            ? { kind: 'beginSplit', containerRid: rid, rangeId: '0' }
            : { kind: 'deleteContainer', rid, ifMatch: undefined },
        ),
      );
      await planet.run(1_000);
      planet.heal();
      await planet.until(moving);
      expect(listed()[0]).toBe('B');
    },
  );

  test('is replaced when it is lost, and what it alone had comes back as a conflict', async () => {
    await begin();
    await planet.until(planet.write('A', 'x', 'common'));
    await planet.run(500);
    planet.isolate('A');
    await planet.until(planet.write('A', 'x', 'old'));
    await planet.until(planet.write('A', 'y', 'only here'));
    await planet.until(planet.changes.takeOffline('A'));
    expect(await planet.refusal(planet.write('A', 'x', 'too late'))).toBe('RegionGone');
    await planet.until(planet.write('B', 'x', 'new'));
    planet.heal();
    await planet.until(planet.changes.bringOnline('A'));
    await planet.run(2_000);
    expect(listed()).toEqual(['B', 'C', 'A']);
    for (const region of ['A', 'B', 'C']) {
      expect(await planet.until(planet.read(region, 'x'))).toBe('new');
      expect(await planet.until(planet.read(region, 'y'))).toBe('only here');
      const conflicts = await planet.until(planet.region(region).engine.conflicts.list(PATH));
      expect(conflicts.map(({ content }) => JSON.parse(String(content)).value)).toEqual(['old']);
    }
  });

  test.each([
    ['it is back', () => planet.start('A')],
    [
      'automatic failover is turned off',
      () => planet.until(planet.directory.execute({ kind: 'changeAutomaticFailover', isOn: false })),
    ],
  ])('is not replaced when %s before other changes are through', async (_, meanwhile) => {
    await begin();
    await planet.until(planet.directory.execute({ kind: 'changeAutomaticFailover', isOn: true }));
    await planet.until(planet.write('A', 'x', 1));
    await planet.run(500);
    const sight = (name: string) => (planet.isUp(name) ? planet.region(name) : undefined);
    const failover = new AutomaticFailover({
      runtime: planet.runtime.forRegion('server'),
      directory: planet.directory,
      status: async (name) => sight(name) && { ...planet.region(name).status(), isServing: true },
      metrics: async () => undefined,
      replace: (region, isLost) => planet.changes.takeOffline(region, isLost),
      log: (line) => planet.failures.push(line),
    });
    failover.start();
    planet.crash('A');
    await planet.run(8_000);
    for (const name of planet.names) planet.cut(name, 'D');
    const adding = planet.changes.add('D');
    await planet.run(5_000);
    await meanwhile();
    planet.heal();
    await planet.until(adding);
    await planet.run(5_000);
    failover.stop();
    expect(listed()[0]).toBe('A');
  });

  test('leaves nobody behind who follows changes: they go on elsewhere, and are told again what comes back', async () => {
    await begin();
    const follow = async (region: string, etag?: string) => {
      const start = etag === undefined ? ({ kind: 'beginning' } as const) : ({ kind: 'etag', etag } as const);
      const request = { path: PATH, mode: 'latest', start } as const;
      const answer = await planet.until(planet.items(region).changes(request));
      return { ids: answer.rows.map((row) => JSON.parse(String(row)).id), etag: answer.etag };
    };
    await planet.until(planet.write('A', 'x', 1));
    await planet.run(500);
    planet.isolate('A');
    await planet.until(planet.write('A', 'y', 1));
    const before = await follow('A');
    expect(before.ids).toEqual(['x', 'y']);
    planet.crash('A');
    expect((await follow('B', before.etag)).ids, 'it may come back at any moment').toEqual([]);
    await planet.until(planet.changes.takeOffline('A'));
    await planet.until(planet.write('B', 'z', 1));
    await planet.run(1_000);
    const after = await follow('B', before.etag);
    expect(after.ids).toContain('z');
    planet.heal();
    await planet.until(planet.changes.bringOnline('A'));
    await planet.run(2_000);
    expect((await follow('C', after.etag)).ids).toEqual(['y']);
  });

  test('of a Strong account that was replaced acknowledges nothing when it is back', async () => {
    await begin({ consistency: STRONG, operationTimeoutMs: 30_000 });
    const create = (region: string) =>
      planet
        .items(region)
        .create({ path: PATH, partitionKey: undefined, body: Buffer.from('{"id":"x","pk":"x"}') });
    planet.isolate('A');
    const late = create('A');
    late.catch(() => undefined);
    await planet.run(100);
    await planet.until(planet.changes.takeOffline('A'));
    await planet.until(create('B'));
    planet.heal();
    await planet.until(planet.changes.bringOnline('A'));
    expect(await planet.refusal(late), 'only one of them made the item').toBe('RequestTimeout');
  });

  test('of a Strong account is replaced without losing what was answered', async () => {
    await begin({ consistency: STRONG });
    await planet.until(planet.write('A', 'x', 1));
    planet.isolate('A');
    const late = planet.refusal(planet.write('A', 'x', 2));
    await planet.until(planet.changes.takeOffline('A'));
    expect(await planet.until(planet.read('B', 'x'))).toBe(1);
    await planet.until(planet.write('B', 'x', 3));
    expect(await late, 'nobody acknowledged it').toBe('RequestTimeout');
    expect(await planet.refusal(planet.read('A', 'x')), 'it holds no lease').toBe('ServiceUnavailable');
    expect(await planet.until(planet.read('C', 'x'))).toBe(3);
  });

  test.each([{}, { consistency: STRONG }])(
    'with an empty disk waits for an offline one (%j)',
    async (plan) => {
      await begin({ ...plan, regions: ['A', 'B'] });
      await planet.until(planet.write('A', 'x', 1));
      await planet.run(500);
      await planet.until(planet.changes.takeOffline('B'));
      planet.crash('B');
      await planet.until(planet.replaceDisk('A'));
      expect(planet.isAdmitted('A'), 'it would say that there is nothing').toBe(false);
      await planet.start('B');
      await planet.run(10_000);
      expect(planet.isAdmitted('A')).toBe(true);
      expect(await planet.until(planet.read('A', 'x'))).toBe(1);
    },
  );
});

describe('when the server ends in the middle', () => {
  test('a handover that was not passed is called off, one that was is completed', async () => {
    await begin();
    await planet.until(planet.directory.execute({ kind: 'beginHandover', to: 'B' }));
    await planet.until(planet.changes.resume());
    expect(planet.directory.state).toMatchObject({ handover: null, regions: [{ name: 'A' }, {}, {}] });
    await planet.until(planet.directory.execute({ kind: 'beginHandover', to: 'B' }));
    await planet.until(planet.directory.execute({ kind: 'passHandover' }));
    await planet.until(planet.changes.resume());
    expect(planet.directory.state).toMatchObject({ handover: null, regions: [{ name: 'B' }, {}, {}] });
  });

  test('the successor of a lost write region writes once it has what the others have', async () => {
    await begin();
    planet.isolate('B');
    await planet.until(planet.write('A', 'x', 1));
    await planet.run(100);
    planet.crash('A');
    await planet.until(planet.directory.execute({ kind: 'takeOffline', region: 'A', successor: 'B' }));
    planet.crash('B');
    planet.heal();
    await planet.start('B');
    await planet.until(planet.changes.resume());
    expect(planet.directory.state.handover).toBeNull();
    expect(await lacking('B', ['x'])).toEqual([]);
  });

  test('a removal goes on', async () => {
    await begin({ multipleWriteRegions: true });
    await planet.until(planet.directory.execute({ kind: 'beginRemoval', region: 'B' }));
    await planet.until(planet.changes.resume());
    await planet.run(5_000);
    expect(planet.names).toEqual(['A', 'C']);
  });

  /** C has a write that nobody can get. */
  async function beginCutOff(): Promise<void> {
    await begin({ multipleWriteRegions: true });
    planet.isolate('C');
    await planet.until(planet.write('C', 'x', 1));
  }

  async function interruptRemoval(how: { readonly isForced: boolean }): Promise<void> {
    planet.changes.remove('C', how).catch(() => undefined);
    await planet.run(100);
    await planet.restartChanges();
    await planet.run(31_000);
  }

  test('a region that was offline is so again when its removal fails', async () => {
    await beginCutOff();
    await planet.until(planet.changes.takeOffline('C'));
    const before = planet.directory.state.regions;
    await interruptRemoval({ isForced: false });
    expect(planet.directory.state.regions).toEqual(before);
    expect(planet.failures.splice(0)).toEqual([expect.stringContaining("'C' stays")]);
  });
});
