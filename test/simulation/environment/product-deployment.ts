import {
  type AccountPlan,
  type ContainerRecord,
  type Directory,
  familyOf,
  findRegion,
  initialAccountState,
  isWriteRegion,
  openEmbeddedDirectory,
} from '../../../src/account/index.ts';
import { createMemoryLog, type Log } from '../../../src/log/index.ts';
import { openRegion } from '../../../src/region/index.ts';
import { normalizeScript } from '../../../src/resource/index.ts';
import { createInProcessRunner } from '../../../src/script/index.ts';
import type { Store } from '../../../src/store/index.ts';
import { cellsOf } from '../checks/cells.ts';
import { ClientTokens } from '../checks/client-tokens.ts';
import { RangeChanges } from '../faults/range-changes.ts';
import { RarePaths } from '../runner/rare-paths.ts';
import { createBank, splitBank } from '../workloads/bank.ts';
import { BOX } from '../workloads/patch-shapes.ts';
import { BOUND, levelOf, type Swarm } from '../workloads/swarm.ts';
import { containerOf, PROCEDURE } from './container-under-test.ts';
import { Media } from './media.ts';
import { PATH, ProductRegion } from './product-region.ts';
import { reachedFrom } from './reached-directory.ts';
import { RegionRoster } from './region-roster.ts';
import type { DeploymentUnderTest, RegionUnderTest } from './region-under-test.ts';
import { SimulatedBackup } from './simulated-backup.ts';
import { SimulatedStorage } from './simulated-storage.ts';
import type { DeploymentContext } from './simulation.ts';
import { UnhurriedRunner } from './unhurried-runner.ts';

/** Tight: stores lag, caches miss and writers wait. Ample: items stay in memory, and stores lag more. */
const MEMORY = {
  tight: { cacheBytesMax: 4_000, dirtyBytesMax: 20_000, batchItems: 3 },
  ample: { cacheBytesMax: 1_000_000, dirtyBytesMax: 200_000 },
} as const;

/** Replaces what a region is opened over: for planting faults there. */
export interface ProductDeploymentOptions {
  readonly wrapLog?: (log: Log) => Log;
  readonly wrapStore?: (store: Store) => Store;
  readonly wrapRegion?: (region: RegionUnderTest) => RegionUnderTest;
  /** A region with an empty disk answers before it knows what the others know. */
  readonly admitsAtOnce?: boolean;
  /** A region with an empty disk goes on under its old origin. */
  readonly keepsOrigins?: boolean;
}

/** The parts of a deployment that outlive its regions' processes. */
async function makeSurroundings(
  { runtime, network, random, swarm }: DeploymentContext,
  planted: ProductDeploymentOptions,
) {
  // The directory lives on a machine of its own that never fails: its engines have their own tests.
  const machine = runtime.forRegion('directory');
  const accountLog = createMemoryLog({ runtime: machine });
  const initial = initialAccountState(planOf(swarm));
  const directory = await openEmbeddedDirectory({ runtime: machine, log: accountLog, initial });
  const container = await createContainer(directory, machine.nowMs(), swarm);
  if (swarm.hasBank) await createBank(directory, machine.nowMs());
  const present = () => directory.state.containers[container.rid] ?? container;
  const cells = cellsOf(container, swarm);
  const rarePaths = new RarePaths({ directory, container, network });
  const ranges = new RangeChanges(directory, container);
  const tokens = new ClientTokens(present, () => directory.state.epoch);
  const media = new Media({ random, hasFileLogs: swarm.hasFileLogs });
  const storage = new SimulatedStorage(media, swarm);
  const roster = new RegionRoster({
    directory,
    machine,
    nowMs: () => runtime.elapsedMs,
    lose: (name) => media.lose(name),
    admitsAtOnce: planted.admitsAtOnce === true,
  });
  const regionOf = (name: string) => (roster.isKnowing(name) ? storage.regionOf(name) : undefined);
  // A backup cannot tell a disk that was put back from the real one before the other regions do.
  const hasBackup =
    swarm.checkpointBytes > 0 && !swarm.faults.has('oldDisk') && random.split('backup').chance(0.5);
  const backup = hasBackup
    ? new SimulatedBackup({ machine, directory, accountLog, media, regionOf })
    : undefined;
  return { directory, present, cells, rarePaths, ranges, tokens, media, storage, roster, backup };
}

/** Opens a region over what a restore has made. */
function restorer(
  { runtime, network }: DeploymentContext,
  { backup, storage, cells, tokens, present }: Awaited<ReturnType<typeof makeSurroundings>>,
): NonNullable<DeploymentUnderTest['restore']> {
  return async (name, share) => {
    if (backup === undefined) return undefined;
    const machine = runtime.forRegion(name);
    const { options, before } = await backup.restore(machine, name, share);
    const runner = createInProcessRunner(machine, { reusesRealms: true, standStill: machine.standStill });
    const onFailed = (reason: unknown) => {
      throw reason;
    };
    const place = {
      runtime: machine,
      network: network.forRegion(machine),
      listenAddresses: addressesOf(name),
    };
    const region = await openRegion({ ...options, ...place, runner, onFailed });
    storage.count('backups restored');
    const parts = { region, storage, cells, tokens, members: {}, container: present };
    const fences = fencesOf(options.directory, present());
    return { region: new ProductRegion({ ...parts, unmount: async () => runner.close() }), before, fences };
  };
}

/** The product itself: real regions over simulated machines, links and media. */
export async function makeProductDeployment(
  context: DeploymentContext,
  planted: ProductDeploymentOptions = {},
): Promise<DeploymentUnderTest> {
  const { network, swarm } = context;
  const { wrapLog = (log) => log, wrapStore = (store) => store, wrapRegion = (region) => region } = planted;
  const surroundings = await makeSurroundings(context, planted);
  const { directory, present, cells, rarePaths, ranges, tokens, media, storage, roster } = surroundings;
  const runners = new Map<string, UnhurriedRunner>();
  return {
    restore: restorer(context, surroundings),
    get regions() {
      return directory.state.regions.map((region) => region.name);
    },
    ...phasesIn(directory, present),
    isReadRegion: (name) => !isWriteRegion(directory.state, name),
    isQuorumAlone: (name) => roster.isQuorumAlone(name),
    successions: roster.successions,
    changes: (power) => roster.changes(power),
    async open(name, opening, onFailed) {
      const log = await media.of(name).mount(opening);
      const store = await media.store(name).open(opening);
      const scripts = createInProcessRunner(opening, { reusesRealms: true, standStill: opening.standStill });
      const runner = new UnhurriedRunner(scripts, opening, (run) => rarePaths.ran(run));
      runners.set(name, runner);
      const region = await openRegion({
        runtime: opening,
        network: network.forRegion(opening),
        ...storage.mount(name, opening, wrapLog(log)),
        store: wrapStore(store),
        directory: reachedFrom(opening, directory),
        region: name,
        runner,
        listenAddresses: addressesOf(name),
        addressesOf,
        memory: MEMORY[swarm.memory],
        awaitsAdmission: !roster.isKnowing(name),
        onFailed,
      });
      rarePaths.enter(region);
      storage.enter(region);
      await roster.enter(region, opening);
      const unmount = async () => {
        storage.leave(name);
        runner.close();
        await log.close();
        await store.close();
      };
      const members = swarm.hasPatchShapes ? BOX : {};
      return wrapRegion(
        new ProductRegion({ region, storage, cells, tokens, members, unmount, container: present }),
      );
    },
    crash(name) {
      roster.leave(name);
      storage.leave(name);
      rarePaths.leave(name);
      runners.get(name)?.close();
      media.crash(name);
    },
    disk: (name) => media.of(name).disk,
    store: (name) => media.store(name),
    loseStore: (name) => media.loseStore(name),
    damageCheckpoints: (name, chance) => storage.damageCheckpoints(name, chance),
    copyDisk: (name) => media.copy(name),
    async split(chance) {
      if (swarm.hasBank) await splitBank(directory, chance);
      return ranges.split(chance);
    },
    merge: (chance) => ranges.merge(chance),
    relink: (kind) => directory.execute({ kind: 'changeTopology', topology: { kind } }),
    runsOver: (value) => rarePaths.runsOver(value),
    tally: () => new Map([...ranges.tally(), ...tokens.tally(), ...rarePaths.tally(), ...media.counts]),
    onSeeded: (listener) => storage.onSeeded(listener),
    async wipe(name) {
      media.lose(name);
      if (planted.keepsOrigins === true || findRegion(directory.state, name) === undefined) return;
      await directory.execute({ kind: 'renewOrigin', region: name });
    },
  };
}

/** The bank's containers have fences of their own, over the same keys and origins. */
function fencesOf({ state }: Pick<Directory, 'state'>, { partitions }: ContainerRecord) {
  return [...new Set(partitions.map(familyOf))].flatMap((family) => state.fencing.fences[family] ?? []);
}

function phasesIn(
  directory: Directory,
  present: () => ContainerRecord,
): Pick<DeploymentUnderTest, 'isOffline' | 'serves' | 'fences' | 'onChange'> {
  return {
    isOffline: (name) => findRegion(directory.state, name)?.phase === 'offline',
    serves: (name) => findRegion(directory.state, name)?.phase === undefined,
    fences: () => fencesOf(directory, present()),
    onChange: (listener) => void directory.onChange(listener),
  };
}

function planOf(swarm: Swarm): AccountPlan {
  return {
    id: 'simulated',
    tokenSecret: 'secret',
    regions: swarm.regions,
    multipleWriteRegions: swarm.account === 'multi',
    consistency: {
      level: levelOf(swarm),
      stalenessOperations: BOUND.operations,
      stalenessSeconds: BOUND.ms / 1000,
    },
    topology: { kind: swarm.topology },
  };
}

function addressesOf(name: string) {
  return { replication: `${name}/replication`, forwarding: `${name}/forwarding` };
}

async function createContainer(
  directory: Directory,
  timeMs: number,
  swarm: DeploymentContext['swarm'],
): Promise<ContainerRecord> {
  const { rid } = await directory.execute({ kind: 'createDatabase', id: PATH.database, timeMs });
  const record = await directory.execute({
    kind: 'createContainer',
    databaseRid: rid,
    definition: containerOf(swarm, PATH.container),
    throughput: { kind: 'manual', throughput: swarm.throughput },
    timeMs,
  });
  if (swarm.conflicts === 'procedure') {
    const definition = normalizeScript('storedProcedure', PROCEDURE);
    await directory.execute({ kind: 'createScript', containerRid: record.rid, definition, timeMs });
  }
  return record;
}
