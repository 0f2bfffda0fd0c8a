/** Three write regions with all five APIs, whose log entries and reported losses reach the ledger. */
import { findRegion } from '../../../src/account/index.ts';
import { BackupError } from '../../../src/backup/index.ts';
import { DatabaseError } from '../../../src/errors/index.ts';
import { peekDot } from '../../../src/partition/index.ts';
import { openApiDeployment } from '../../kit/api-deployment.ts';
import type { RegionDeployment } from '../../kit/region-deployment.ts';
import { wrapped } from '../../kit/wrapped.ts';
import { Media } from '../environment/media.ts';
import { SeededRandom } from '../environment/seeded-random.ts';
import { CONNECT } from './clients.ts';
import type { Feature } from './features/feature.ts';
import { Homes } from './homes.ts';
import { Restores } from './restores.ts';
import { WriteLedger } from './write-ledger.ts';

const CHECKPOINT_BYTES = 16 << 10;

export interface NamedFeature extends Feature {
  readonly name: string;
  readonly api: keyof typeof CONNECT;
}

export class World {
  readonly features: readonly NamedFeature[];
  readonly random: SeededRandom;
  readonly ledger: WriteLedger;
  readonly homes: Homes | undefined;
  /** When regions were taken offline. */
  readonly failoversMs: number[] = [];
  /** The regions that have been cut off so far, in that order. */
  readonly cuts: string[] = [];
  /** The events, and what the server refused of them. */
  readonly story: string[] = [];
  /** Work that events have begun, and that must end before the checks. */
  readonly unfinished: Promise<void>[] = [];
  regions: RegionDeployment;
  restores: Restores;
  readonly #media: Media;
  readonly #isolated = new Set<string>();
  #deployment;

  private constructor(seed: number, features: readonly NamedFeature[], hasHomes: boolean) {
    this.features = features;
    this.ledger = new WriteLedger({ isPassedOn: hasHomes });
    this.homes = hasHomes ? new Homes(this) : undefined;
    this.random = new SeededRandom(seed).split('events');
    this.#media = new Media({ random: this.random.split('media'), hasFileLogs: false });
  }

  static async open(seed: number, features: readonly NamedFeature[], hasHomes: boolean): Promise<World> {
    const world = new World(seed, features, hasHomes);
    world.#deployment = await openApiDeployment(['mongo', 'cassandra', 'gremlin', 'table'], {
      seed,
      // The features race every condition but that of a lightweight transaction.
      merge: ({ model }) => model?.api !== 'cassandra',
      loadsSeeds: true,
      reportsFailovers: hasHomes,
      // A handover can only go wrong while writes are on their way.
      link: { jitterMs: 15, ...(hasHomes && { delayMs: 80 }) },
      interpose: (own, region, machine) => world.#observed(own, region, machine),
    });
    world.regions = world.#deployment.regions;
    world.restores = new Restores(world);
    return world;
  }

  #observed({ log, directory }, region: string, machine) {
    const { origin } = findRegion(directory.state, region);
    const append = (partition, tail, entries) => {
      const [appending, atMs] = [log.append(partition, tail, entries), machine.monotonicMs()];
      const isRestore = this.containerOf(partition)?.staged !== undefined;
      const own = isRestore ? [] : entries.filter((bytes) => peekDot(bytes).origin === origin);
      const noteDecision = own.length > 0 ? this.homes?.noteAppend(region, partition, atMs) : undefined;
      const note = () => {
        for (const bytes of own) {
          this.ledger.noteEntry(region, bytes, atMs);
          noteDecision?.(bytes);
        }
      };
      // The region handles a failure.
      appending.then(note, () => undefined);
      return appending;
    };
    return {
      directory,
      log: wrapped(log, { append }),
      storage: { blobs: this.#media.blobs(region, machine), checkpointBytes: CHECKPOINT_BYTES },
      onLoss: (loss) => this.ledger.noteLoss(loss),
    };
  }

  async connect({ api, name }: NamedFeature, region: string, container = name) {
    const endpoint = this.#deployment.endpoint(region, api);
    const client = await CONNECT[api](endpoint, container);
    return {
      ...client,
      region,
      container,
      nowMs: endpoint.nowMs,
      failoversMs: this.failoversMs,
      cuts: this.cuts,
    };
  }

  containerOf(partition: number) {
    return Object.values(this.regions?.directory.state.containers ?? {}).find(({ partitions }) =>
      partitions.some(({ number, ancestors }) => number === partition || ancestors?.includes(partition)),
    );
  }

  serves(region: string): boolean {
    return this.regions.isUp(region) && this.regions.isAdmitted(region);
  }

  crash(region: string): void {
    this.#deployment.crash(region);
    this.#media.crash(region);
  }

  /** Returns the cure, which leaves other isolated regions as they are. */
  isolate(region: string): () => void {
    this.cuts.push(region);
    this.#isolated.add(region);
    this.regions.isolate(region);
    return () => {
      this.#isolated.delete(region);
      this.regions.heal();
      for (const other of this.#isolated) this.regions.isolate(other);
    };
  }

  pause(): Promise<void> {
    return this.regions.runtime.sleep(this.random.between(500, 2_500), 'pause');
  }

  tell(line: string): void {
    this.story.push(`${Math.round(this.regions.runtime.elapsedMs)} ms: ${line}`);
  }

  /** For a command that the server may refuse because of another event. Resolves to undefined then. */
  readonly attempt = <T>(name: string, command: Promise<T>): Promise<T | undefined> =>
    command.catch((error) => {
      if (!(error instanceof DatabaseError || error instanceof BackupError)) throw error;
      this.tell(`${name} refused: ${error.message}`);
    });

  within<T>(timeoutMs: number, work: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const giveUp = () => reject(new DatabaseError('RequestTimeout', 'No answer.'));
      const cancel = this.regions.runtime.schedule({ delayMs: timeoutMs, label: 'timeout' }, giveUp);
      work.finally(cancel).then(resolve, reject);
    });
  }
}
