import { afterEach, describe, expect, test } from 'vitest';
import { PATH, RegionDeployment, type RegionDeploymentOptions } from '../../test/kit/region-deployment.ts';
import { loggerOf } from '../base/index.ts';
import { AutomaticFailover } from './automatic-failover.ts';

let deployment: RegionDeployment;

async function begin(options: RegionDeploymentOptions = {}): Promise<void> {
  deployment = await RegionDeployment.open(options);
}
afterEach(async () => {
  await deployment.close();
  expect(deployment.failures).toEqual([]);
});

const STRONG = { level: 'Strong', stalenessOperations: 100_000, stalenessSeconds: 300 } as const;

const listed = () =>
  deployment.directory.state.regions.filter(({ phase }) => phase === undefined).map(({ name }) => name);

function watchWriteRegion(log: unknown[]): AutomaticFailover {
  const failover = new AutomaticFailover({
    runtime: deployment.runtime.forRegion('server'),
    directory: deployment.directory,
    status: async (name) =>
      deployment.isUp(name) ? { ...deployment.region(name).status(), isServing: true } : undefined,
    metrics: async () => undefined,
    replace: (region, isLost) => deployment.changes.takeOffline(region, isLost),
    logger: loggerOf((line) => log.push(line)),
  });
  failover.start();
  return failover;
}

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
      await deployment.runtime.sleep(5, 'write');
      const [writer = ''] = deployment.directory.state.regions.map(({ name }) => name);
      if (!deployment.isUp(writer)) continue;
      try {
        await deployment.write(writer, `i${n}`, n);
        this.acknowledged.push(`i${n}`);
      } catch {
        this.refused += 1;
      }
    }
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await deployment.until(this.#work);
  }
}

/** Which of the items the region lacks. */
async function lacking(region: string, ids: readonly string[]): Promise<string[]> {
  const missing: string[] = [];
  for (const id of ids) {
    if ((await deployment.until(deployment.read(region, id))) === undefined) missing.push(id);
  }
  return missing;
}

describe('a region that is added', () => {
  test('is listed once it has everything, while others write on', async () => {
    await begin({ multipleWriteRegions: true });
    const writer = new Writer();
    writer.start();
    await deployment.run(500);
    const before = [...writer.acknowledged];
    const adding = deployment.changes.add('D');
    await deployment.run(30);
    expect(listed()).toEqual(['A', 'B', 'C']);
    expect(await deployment.until(adding)).toBe('D');
    expect(listed()).toEqual(['A', 'B', 'C', 'D']);
    expect(await lacking('D', before)).toEqual([]);
    await writer.stop();
    expect(writer.refused).toBe(0);
    await deployment.until(deployment.write('D', 'own', 1));
    await deployment.run(500);
    expect(await lacking('A', ['own'])).toEqual([]);
  });

  test('waits for the regions with data, however long they are unreachable', async () => {
    await begin({ regions: ['A'] });
    await deployment.until(deployment.write('A', 'x', 1));
    deployment.cut('A', 'D');
    const adding = deployment.changes.add('D');
    await deployment.run(60_000);
    expect(listed()).toEqual(['A']);
    deployment.heal();
    await deployment.until(adding);
    await deployment.run(20_000);
    expect(listed()).toEqual(['A', 'D']);
    expect(await deployment.until(deployment.read('D', 'x'))).toBe(1);
  });

  test('joins the quorum set of a Strong account', async () => {
    await begin({ regions: ['A'], consistency: STRONG });
    await deployment.until(deployment.write('A', 'x', 1));
    await deployment.until(deployment.changes.add('B'));
    await deployment.until(deployment.write('A', 'x', 2));
    expect(deployment.directory.state.quorum.origins).toEqual([1, 2]);
    expect(await deployment.until(deployment.read('B', 'x'))).toBe(2);
  });
});

describe('a region that is removed', () => {
  test('leaves its writes in the other regions, and its name can be reused', async () => {
    await begin({ multipleWriteRegions: true });
    await Promise.all(['x', 'y', 'z'].map((id) => deployment.until(deployment.write('C', id, id))));
    expect(await deployment.until(deployment.changes.remove('C', { isForced: false }))).toEqual({
      isDrained: true,
    });
    expect(listed()).toEqual(['A', 'B']);
    expect(await lacking('A', ['x', 'y', 'z'])).toEqual([]);
    await deployment.until(deployment.changes.add('C'));
    expect(await lacking('C', ['x', 'y', 'z'])).toEqual([]);
    await deployment.until(deployment.write('C', 'new', 1));
    await deployment.run(500);
    expect(await lacking('B', ['new'])).toEqual([]);
  });

  test('waits until regions that are down have its writes, so that one more disk may be lost', async () => {
    await begin({ multipleWriteRegions: true });
    deployment.crash('B');
    await deployment.until(deployment.write('C', 'x', 1));
    const removal = deployment.changes.remove('C', { isForced: false });
    await deployment.run(10_000);
    expect(deployment.isUp('C')).toBe(true);
    await deployment.start('B');
    expect(await deployment.until(removal)).toEqual({ isDrained: true });
    await deployment.until(deployment.wipe('A'));
    expect(await lacking('B', ['x'])).toEqual([]);
  });

  test('stays if its writes cannot be replicated, unless the removal is forced', async () => {
    await begin({ multipleWriteRegions: true });
    deployment.isolate('C');
    await deployment.until(deployment.write('C', 'x', 1));
    const removal = deployment.refusal(deployment.changes.remove('C', { isForced: false }));
    expect(await removal).toBe('ServiceUnavailable');
    deployment.heal();
    await deployment.run(20_000);
    expect(listed()).toEqual(['A', 'B', 'C']);
    deployment.isolate('C');
    await deployment.until(deployment.write('C', 'y', 1));
    expect(await deployment.until(deployment.changes.remove('C', { isForced: true }))).toEqual({
      isDrained: false,
    });
    deployment.heal();
    expect(await lacking('A', ['x', 'y'])).toEqual(['y']);
  });

  test('is offline as before when its removal fails', async () => {
    await begin({ multipleWriteRegions: true });
    deployment.isolate('C');
    await deployment.until(deployment.write('C', 'x', 1));
    await deployment.until(deployment.changes.takeOffline('C'));
    const before = deployment.directory.state.regions;
    expect(await deployment.refusal(deployment.changes.remove('C', { isForced: false }))).toBe(
      'ServiceUnavailable',
    );
    expect(deployment.directory.state.regions).toEqual(before);
  });

  test('must be running, unless the removal is forced', async () => {
    await begin({ multipleWriteRegions: true });
    deployment.crash('C');
    expect(await deployment.refusal(deployment.changes.remove('C', { isForced: false }))).toBe('Conflict');
    await deployment.until(deployment.changes.remove('C', { isForced: true }));
    expect(listed()).toEqual(['A', 'B']);
  });
});

describe('the write region', () => {
  test.each([undefined, STRONG])('moves without losing a write (%j)', async (consistency) => {
    await begin(consistency === undefined ? {} : { consistency });
    const writer = new Writer();
    writer.start();
    for (const next of ['B', 'C', 'A']) {
      await deployment.run(1_000);
      await deployment.until(deployment.changes.failOver(next));
      expect(listed()[0]).toBe(next);
    }
    await deployment.run(3_000);
    await writer.stop();
    await deployment.run(3_000);
    expect(writer.acknowledged.length).toBeGreaterThan(20);
    for (const region of ['A', 'B', 'C']) expect(await lacking(region, writer.acknowledged)).toEqual([]);
    expect(await deployment.refusal(deployment.write('B', 'x', 1))).toBe('WriteForbidden');
  });

  test('stays where it is when its successor cannot be reached, and goes on writing', async () => {
    await begin();
    deployment.isolate('B');
    await deployment.until(deployment.write('A', 'x', 1));
    const startMs = deployment.runtime.elapsedMs;
    expect(await deployment.refusal(deployment.changes.failOver('B'))).toBe('ServiceUnavailable');
    expect(deployment.runtime.elapsedMs - startMs).toBeLessThan(60_000);
    expect(listed()[0]).toBe('A');
    await deployment.until(deployment.write('A', 'x', 2));
  });

  test.each(['is split', 'is deleted'])(
    'also moves if a range %s while its successor catches up',
    async (how) => {
      await begin();
      deployment.isolate('B');
      await deployment.until(deployment.write('A', 'x', 1));
      const moving = deployment.changes.failOver('B');
      moving.catch(() => undefined);
      // The first attempt is over: nobody waits for it while no region writes.
      await deployment.run(7_000);
      const [rid = ''] = Object.keys(deployment.directory.state.containers);
      await deployment.until(
        deployment.directory.execute(
          how === 'is split'
            ? { kind: 'beginSplit', containerRid: rid, rangeId: '0' }
            : { kind: 'deleteContainer', rid, ifMatch: undefined },
        ),
      );
      await deployment.run(1_000);
      deployment.heal();
      await deployment.until(moving);
      expect(listed()[0]).toBe('B');
    },
  );

  test('is replaced when it is lost, and its unreplicated writes return as conflicts', async () => {
    await begin();
    await deployment.until(deployment.write('A', 'x', 'common'));
    await deployment.run(500);
    deployment.isolate('A');
    await deployment.until(deployment.write('A', 'x', 'old'));
    await deployment.until(deployment.write('A', 'y', 'only here'));
    await deployment.until(deployment.changes.takeOffline('A'));
    expect(await deployment.refusal(deployment.write('A', 'x', 'too late'))).toBe('RegionGone');
    await deployment.until(deployment.write('B', 'x', 'new'));
    deployment.heal();
    await deployment.until(deployment.changes.bringOnline('A'));
    await deployment.run(2_000);
    expect(listed()).toEqual(['B', 'C', 'A']);
    for (const region of ['A', 'B', 'C']) {
      expect(await deployment.until(deployment.read(region, 'x'))).toBe('new');
      expect(await deployment.until(deployment.read(region, 'y'))).toBe('only here');
      const conflicts = await deployment.until(deployment.region(region).engine.conflicts.list(PATH));
      expect(conflicts.map(({ content }) => JSON.parse(String(content)).value)).toEqual(['old']);
    }
  });

  test.each([
    ['it is back', () => deployment.start('A')],
    [
      'automatic failover is turned off',
      () => deployment.until(deployment.directory.execute({ kind: 'changeAutomaticFailover', isOn: false })),
    ],
  ])('is not replaced if %s while other changes are pending', async (_, meanwhile) => {
    await begin();
    await deployment.until(deployment.directory.execute({ kind: 'changeAutomaticFailover', isOn: true }));
    await deployment.until(deployment.write('A', 'x', 1));
    await deployment.run(500);
    const failover = watchWriteRegion(deployment.failures);
    deployment.crash('A');
    await deployment.run(8_000);
    for (const name of deployment.names) deployment.cut(name, 'D');
    const adding = deployment.changes.add('D');
    await deployment.run(5_000);
    await meanwhile();
    deployment.heal();
    await deployment.until(adding);
    await deployment.run(5_000);
    failover.stop();
    expect(listed()[0]).toBe('A');
  });

  test('is replaced if the roles had left it the only write region of a multi-write account', async () => {
    await begin({ multipleWriteRegions: true });
    await deployment.until(deployment.directory.execute({ kind: 'changeAutomaticFailover', isOn: true }));
    for (const name of ['A', 'C']) await deployment.until(deployment.changes.changeRole(name, 'read'));
    const failover = watchWriteRegion([]);
    deployment.crash('B');
    await deployment.run(20_000);
    failover.stop();
    expect(listed()).toEqual(['C', 'A']);
    expect(await deployment.refusal(deployment.write('C', 'x', 1))).toBeUndefined();
  });

  test('can be lost without breaking change feeds: they resume elsewhere, and get its writes', async () => {
    await begin();
    const follow = async (region: string, etag?: string) => {
      const start = etag === undefined ? ({ kind: 'beginning' } as const) : ({ kind: 'etag', etag } as const);
      const request = { path: PATH, mode: 'latest', start } as const;
      const answer = await deployment.until(deployment.items(region).changes(request));
      return { ids: answer.rows.map((row) => JSON.parse(String(row)).id), etag: answer.etag };
    };
    await deployment.until(deployment.write('A', 'x', 1));
    await deployment.run(500);
    deployment.isolate('A');
    await deployment.until(deployment.write('A', 'y', 1));
    const before = await follow('A');
    expect(before.ids).toEqual(['x', 'y']);
    deployment.crash('A');
    expect((await follow('B', before.etag)).ids, 'it may come back at any moment').toEqual([]);
    await deployment.until(deployment.changes.takeOffline('A'));
    await deployment.until(deployment.write('B', 'z', 1));
    await deployment.run(1_000);
    const after = await follow('B', before.etag);
    expect(after.ids).toContain('z');
    deployment.heal();
    await deployment.until(deployment.changes.bringOnline('A'));
    await deployment.run(2_000);
    expect((await follow('C', after.etag)).ids).toEqual(['y']);
  });

  test('of a Strong account that was replaced acknowledges nothing when it is back', async () => {
    await begin({ consistency: STRONG, operationTimeoutMs: 30_000 });
    const create = (region: string) =>
      deployment
        .items(region)
        .create({ path: PATH, partitionKey: undefined, body: Buffer.from('{"id":"x","pk":"x"}') });
    deployment.isolate('A');
    const late = create('A');
    late.catch(() => undefined);
    await deployment.run(100);
    await deployment.until(deployment.changes.takeOffline('A'));
    await deployment.until(create('B'));
    deployment.heal();
    await deployment.until(deployment.changes.bringOnline('A'));
    expect(await deployment.refusal(late), 'only one of them made the item').toBe('RequestTimeout');
  });

  test('of a Strong account is replaced without losing acknowledged writes', async () => {
    await begin({ consistency: STRONG });
    await deployment.until(deployment.write('A', 'x', 1));
    deployment.isolate('A');
    const late = deployment.refusal(deployment.write('A', 'x', 2));
    await deployment.until(deployment.changes.takeOffline('A'));
    expect(await deployment.until(deployment.read('B', 'x'))).toBe(1);
    await deployment.until(deployment.write('B', 'x', 3));
    expect(await late, 'nobody acknowledged it').toBe('RequestTimeout');
    expect(await deployment.refusal(deployment.read('A', 'x')), 'it holds no lease').toBe(
      'ServiceUnavailable',
    );
    expect(await deployment.until(deployment.read('C', 'x'))).toBe(3);
  });

  test.each([{}, { consistency: STRONG }])(
    'with an empty disk waits for an offline region (%j)',
    async (plan) => {
      await begin({ ...plan, regions: ['A', 'B'] });
      await deployment.until(deployment.write('A', 'x', 1));
      await deployment.run(500);
      await deployment.until(deployment.changes.takeOffline('B'));
      deployment.crash('B');
      await deployment.until(deployment.replaceDisk('A'));
      expect(deployment.isAdmitted('A'), 'it would say that there is nothing').toBe(false);
      await deployment.start('B');
      await deployment.run(10_000);
      expect(deployment.isAdmitted('A')).toBe(true);
      expect(await deployment.until(deployment.read('A', 'x'))).toBe(1);
    },
  );
});

describe('when the server stops in the middle of a change', () => {
  test('a handover that was not passed is cancelled, and one that was is completed', async () => {
    await begin();
    await deployment.until(deployment.directory.execute({ kind: 'beginHandover', to: 'B' }));
    await deployment.until(deployment.changes.resume());
    expect(deployment.directory.state).toMatchObject({ handover: null, regions: [{ name: 'A' }, {}, {}] });
    await deployment.until(deployment.directory.execute({ kind: 'beginHandover', to: 'B' }));
    await deployment.until(deployment.directory.execute({ kind: 'passHandover' }));
    await deployment.until(deployment.changes.resume());
    expect(deployment.directory.state).toMatchObject({ handover: null, regions: [{ name: 'B' }, {}, {}] });
  });

  test('the successor of a lost write region writes once it has what the others have', async () => {
    await begin();
    deployment.isolate('B');
    await deployment.until(deployment.write('A', 'x', 1));
    await deployment.run(100);
    deployment.crash('A');
    await deployment.until(
      deployment.directory.execute({ kind: 'takeOffline', region: 'A', successor: 'B' }),
    );
    deployment.crash('B');
    deployment.heal();
    await deployment.start('B');
    await deployment.until(deployment.changes.resume());
    expect(deployment.directory.state.handover).toBeNull();
    expect(await lacking('B', ['x'])).toEqual([]);
  });

  test('a removal goes on', async () => {
    await begin({ multipleWriteRegions: true });
    await deployment.until(deployment.directory.execute({ kind: 'beginRemoval', region: 'B' }));
    await deployment.until(deployment.changes.resume());
    await deployment.run(5_000);
    expect(deployment.names).toEqual(['A', 'C']);
  });

  /** C has a write that no other region can get. */
  async function beginCutOff(): Promise<void> {
    await begin({ multipleWriteRegions: true });
    deployment.isolate('C');
    await deployment.until(deployment.write('C', 'x', 1));
  }

  async function interruptRemoval(how: { readonly isForced: boolean }): Promise<void> {
    deployment.changes.remove('C', how).catch(() => undefined);
    await deployment.run(100);
    await deployment.restartChanges();
    await deployment.run(31_000);
  }

  test('a region that was offline is so again when its removal fails', async () => {
    await beginCutOff();
    await deployment.until(deployment.changes.takeOffline('C'));
    const before = deployment.directory.state.regions;
    await interruptRemoval({ isForced: false });
    expect(deployment.directory.state.regions).toEqual(before);
    expect(deployment.failures.splice(0)).toEqual([expect.stringContaining("'C' was not removed")]);
  });
});
