/*
 * One story: clients write to a server, which then stops or loses its power. Its files are damaged, and an
 * operator starts it and follows what it says. The checks compare what it serves with what it acknowledged.
 */
import { SeededRandom } from '../environment/seeded-random.ts';
import { SimulatedRuntime } from '../environment/simulated-runtime.ts';
import { Trace } from '../environment/trace.ts';
import { ALL_DAMAGES as DAMAGES, type DamageName, drawDamages, type Part } from './file-damage.ts';
import { DATA, type ServerShape, SimulatedServer } from './simulated-server.ts';

export type DamageCheck =
  | 'an acknowledged write is served, or its loss is reported'
  | 'a new container is empty'
  | 'no intact copy is deleted'
  | 'one intact copy suffices to start'
  | 'a refusal names the next step'
  | 'a salvaged server serves'
  | 'the process goes on';

export interface Plot extends ServerShape {
  readonly damages: readonly DamageName[];
  /** A `sudden` power cut comes amid a write, and a `quiet` one a while after the last. */
  readonly end: 'stop' | 'quiet' | 'sudden';
  readonly splits: boolean;
  /** Whether the second region is down for the later writes, which it must then get from the damaged one. */
  readonly hasLaggingPeer: boolean;
  /** Whether the power is cut once more, while the server repairs its files. */
  readonly interruptsRepair: boolean;
}

/** Long enough for a flush, a confirmation and a round of checkpoints. */
const QUIET_MS = 8_000;
/** Long enough for the scrub of these few files, a repair, and a seed. */
const REPAIR_MS = 20_000;
const STORY_MS_MAX = 3_600_000;

function drawPlot(random: SeededRandom): Plot {
  const damages = drawDamages(random.split('damages'));
  // Until it is confirmed, a damaged last group cannot be told from a torn one.
  const mayBeSudden = damages.every((name) => !DAMAGES[name].parts.includes('log'));
  return {
    damages,
    regions: random.chance(0.7) ? ['A'] : ['A', 'B'],
    checkpointBytes: random.pick([16 << 10, 16 << 10, 256 << 10]),
    end: random.pick(mayBeSudden ? ['stop', 'quiet', 'sudden'] : ['stop', 'quiet']),
    splits: random.chance(0.3),
    interruptsRepair: random.chance(0.3),
    hasLaggingPeer: random.chance(0.5),
  };
}

export async function playDamageStory(seed: number, changes: Partial<Plot> = {}) {
  const random = new SeededRandom(seed);
  const runtime = new SimulatedRuntime({ random: random.split('runtime'), trace: new Trace() });
  const story = new DamageStory(runtime, random, { ...drawPlot(random.split('plot')), ...changes });
  let isDone = false;
  const playing = story.play().finally(() => {
    isDone = true;
  });
  playing.catch(() => undefined);
  await runtime.run({ untilMs: STORY_MS_MAX, isDone: () => isDone });
  if (isDone) await playing;
  else story.violate('the process goes on', 'the story does not end');
  const { plot, violations, losses, server, isAnyLost } = story;
  return { plot, violations, losses, isAnyLost, lines: server.lines, paths: server.disk.paths() };
}

class DamageStory {
  readonly plot: Plot;
  readonly server: SimulatedServer;
  readonly violations: { check: DamageCheck; message: string }[] = [];
  /** What `orrery salvage` has listed; undefined if it was not needed. */
  losses: { container?: string; file?: string }[] | undefined;
  /** Whether some acknowledged item is neither served nor in a file of the salvage. */
  isAnyLost = false;
  readonly #runtime: SimulatedRuntime;
  readonly #random: SeededRandom;
  /** By container and id, the acknowledged value of each item that is not deleted. */
  readonly #acknowledged = new Map<string, Map<string, number>>();
  #writes = 0;

  constructor(runtime: SimulatedRuntime, random: SeededRandom, plot: Plot) {
    this.plot = plot;
    this.#runtime = runtime;
    this.#random = random.split('story');
    this.server = new SimulatedServer(runtime, random.split('disk'), plot);
  }

  violate(check: DamageCheck, message: string): void {
    this.violations.push({ check, message });
  }

  async play(): Promise<void> {
    const { server, plot } = this;
    await server.start();
    await this.#demand(server.ask('A', 'POST', '/dbs', { id: 'd' }));
    await this.#fill('first');
    await this.#sleep(QUIET_MS);
    const older = server.disk.copy();
    // An older log is a valid log. Without the store, only a later start shows that it is older.
    if (plot.damages.includes('olderLog') && !this.#isIntact('store')) {
      await server.stop();
      await server.start();
    }
    if (plot.splits) await this.#demand(server.manage('POST', '/split', { container: 'd/first' }));
    if (plot.hasLaggingPeer && plot.regions.length > 1)
      await this.#demand(server.manage('POST', '/faults/kill', { region: 'B' }));
    await this.#fill('first');
    await this.#fill('second');
    await this.#end();
    const scene = { disk: server.disk, older, random: this.#random };
    const struck = plot.damages.flatMap((name) => DAMAGES[name].strike(scene));
    // Recovery rewrites the end of a log's newest segment, so its bytes cannot be compared later.
    const damaged = struck.filter((path) => !path.endsWith('.segment'));
    const contents = new Map(damaged.map((path) => [path, server.disk.contents(path)]));
    await this.#recover();
    if (server.isUp) await this.#check(contents);
    await server.stop();
    for (const line of server.lines) if (line.startsWith('BUG')) this.violate('the process goes on', line);
  }

  #sleep(ms: number): Promise<void> {
    return this.#runtime.sleep(ms, 'story');
  }

  async #demand(request: ReturnType<SimulatedServer['ask']>): Promise<void> {
    const { status, json } = await request;
    if (status === 0 || status >= 300)
      throw new Error(`${status} ${JSON.stringify(json)}\n${this.server.lines.join('\n')}`);
  }

  #create(id: string) {
    const partitionKey = { paths: ['/id'], kind: 'Hash', version: 2 };
    return this.server.ask('A', 'POST', '/dbs/d/colls', { id, partitionKey });
  }

  #put(container: string, id: string) {
    const headers = { 'x-ms-documentdb-partitionkey': `["${id}"]`, 'x-ms-documentdb-is-upsert': 'true' };
    const item = { id, value: ++this.#writes, padding: 'x'.repeat(this.#random.integer(10, 900)) };
    return this.server.ask('A', 'POST', `/dbs/d/colls/${container}/docs`, item, headers);
  }

  async #fill(container: string): Promise<void> {
    if (!this.#acknowledged.has(container)) await this.#demand(this.#create(container));
    const items = this.#acknowledged.get(container) ?? new Map();
    this.#acknowledged.set(container, items);
    for (let left = this.#random.integer(10, 60); left > 0; left--) {
      const id = `i${this.#random.integer(0, 24)}`;
      if (items.has(id) && this.#random.chance(0.2)) {
        const headers = { 'x-ms-documentdb-partitionkey': `["${id}"]` };
        const target = `/dbs/d/colls/${container}/docs/${id}`;
        await this.#demand(this.server.ask('A', 'DELETE', target, undefined, headers));
        items.delete(id);
      } else {
        await this.#demand(this.#put(container, id));
        items.set(id, this.#writes);
      }
      if (this.#random.chance(0.1)) await this.#sleep(this.#random.between(0, 1500));
    }
  }

  async #end(): Promise<void> {
    const { server, plot } = this;
    if (plot.end === 'stop') return server.stop();
    if (plot.end === 'sudden') void this.#put('second', 'unacknowledged');
    await this.#sleep(plot.end === 'sudden' ? this.#random.between(0, 3) : QUIET_MS);
    server.cutPower();
  }

  /** Starts the server, and salvages it if it says so. */
  async #recover(): Promise<void> {
    const { server, plot } = this;
    if (plot.interruptsRepair) {
      void server.start();
      await this.#sleep(this.#random.logarithmic(1, 300));
      server.cutPower();
    }
    if (await this.#serves()) return;
    const said = server.lines.join('\n');
    if (!/orrery salvage/.test(said) && !(plot.regions.length > 1 && /orrery fault wipe/.test(said)))
      this.violate('a refusal names the next step', said);
    const isDoubtful = plot.damages.some((name) => 'leavesDoubt' in DAMAGES[name]);
    if (this.#hasIntactCopy() && !isDoubtful) this.violate('one intact copy suffices to start', said);
    await server.stop();
    this.losses = await server.salvage();
    // Salvage needs one of the account's first records, and says to restore a backup if none is left.
    if (this.losses === undefined && /account.*Restore a backup$/.test(server.lines.at(-1))) return;
    if (!(await this.#serves())) this.violate('a salvaged server serves', server.lines.join('\n'));
  }

  /** Starts the server, and reads everything, so that it meets the damage and has time to repair it. */
  async #serves(): Promise<boolean> {
    const before = this.server.lines.length;
    await this.server.start();
    await this.#sleep(REPAIR_MS);
    for (const container of this.#acknowledged.keys()) await this.#read('A', container);
    await this.#sleep(REPAIR_MS);
    const isBeyondRepair = (line: string) => line.includes('cannot be repaired');
    return this.server.isUp && !this.server.lines.slice(before).some(isBeyondRepair);
  }

  #isIntact(...parts: Part[]): boolean {
    return this.plot.damages.every((name) => !DAMAGES[name].parts.some((part) => parts.includes(part)));
  }

  #hasIntactItems(): boolean {
    return this.#isIntact('log', 'checkpoints') || (this.#isIntact('store') && this.plot.end !== 'sudden');
  }

  #hasIntactCopy(): boolean {
    return (this.#isIntact('account') || this.#isIntact('account-copy')) && this.#hasIntactItems();
  }

  /** The values by id, from the feed of items or of changes. Undefined unless the container is served. */
  async #read(region: string, container: string, isChangeFeed = false) {
    const values = new Map<string, number>();
    const ranges = await this.server.ask(region, 'GET', `/dbs/d/colls/${container}/pkranges`);
    if (ranges.status !== 200) return undefined;
    for (const { id: range } of ranges.json.PartitionKeyRanges) {
      const target = `/dbs/d/colls/${container}/docs`;
      const { status, json } = await this.server.ask(region, 'GET', target, undefined, {
        'x-ms-max-item-count': '1000',
        'x-ms-documentdb-partitionkeyrangeid': range,
        ...(isChangeFeed && { 'a-im': 'Incremental feed' }),
      });
      if (status !== 200 && status !== 304) return undefined;
      for (const { id, value } of json.Documents ?? []) if (id !== 'unacknowledged') values.set(id, value);
    }
    return values;
  }

  async #check(damaged: ReadonlyMap<string, Buffer>): Promise<void> {
    const { server, plot, losses = [] } = this;
    const { disk } = server;
    const saved = losses.flatMap(({ file }) =>
      file ? disk.contents(file).toString().trim().split('\n') : [],
    );
    const savedValues = new Set(saved.map((line) => JSON.parse(line).value));
    for (const [container, items] of this.#acknowledged) {
      const isReported = losses.some((loss) => [undefined, `d/${container}`].includes(loss.container));
      for (const [region, isChangeFeed] of plot.regions.flatMap((name) => [[name], [name, true]])) {
        const served = await this.#read(region, container, isChangeFeed);
        const ids = new Set([...items.keys(), ...(served?.keys() ?? [])]);
        const wrong = [...ids].filter((id) => served?.get(id) !== items.get(id));
        const where = `${container} in ${region}${isChangeFeed ? ', change feed' : ''}: ${wrong}`;
        if (wrong.length > 0 && !isReported)
          this.violate('an acknowledged write is served, or its loss is reported', where);
        if (!wrong.some((id) => items.has(id) && !savedValues.has(items.get(id)))) continue;
        this.isAnyLost = true;
        if (this.#hasIntactItems()) this.violate('no intact copy is deleted', where);
      }
    }
    const left = disk.paths().filter((path) => path.startsWith(`${DATA}/regions/A/`));
    for (const [path, bytes] of this.isAnyLost ? damaged : []) {
      const isKept = left.some((other) => disk.contents(other).equals(bytes));
      // The checkpoints of a container that has lost nothing are replaced as usual.
      if (!isKept && this.#isLostPartition(path))
        this.violate('no intact copy is deleted', `${path} is gone`);
    }
    await this.#checkNewContainers();
  }

  #isLostPartition(path: string): boolean {
    const number = /checkpoints\/(\d+)-/.exec(path)?.[1];
    const emptied = new RegExp(`partition ${number} keeps the first 0 `);
    return number !== undefined && emptied.test(JSON.stringify(this.losses ?? []));
  }

  async #checkNewContainers(): Promise<void> {
    await this.server.ask('A', 'POST', '/dbs', { id: 'd' });
    for (const container of ['new1', 'new2', 'new3']) {
      await this.#demand(this.#create(container));
      for (const region of this.plot.regions) {
        const served = await this.#read(region, container);
        if (served?.size !== 0) this.violate('a new container is empty', `${container} has ${served?.size}`);
      }
    }
    for (const container of ['new1', ...this.#acknowledged.keys()]) {
      const { status } = await this.#put(container, 'later');
      if (status !== 201 && status !== 404) this.violate('a salvaged server serves', `a write got ${status}`);
    }
  }
}
