import type { ContainerRecord, Directory } from '../../../src/account/index.ts';
import { ByteReader } from '../../../src/base/index.ts';
import { VersionVector } from '../../../src/causality/index.ts';
import { Partition, peekEntry } from '../../../src/partition/index.ts';
import type { Region } from '../../../src/region/index.ts';
import type { ScriptRun } from '../../../src/script/index.ts';
import { isMade } from '../environment/container-under-test.ts';
import type { SimulatedNetwork } from '../environment/simulated-network.ts';

export interface RarePathsOptions {
  readonly directory: Directory;
  readonly container: ContainerRecord;
  readonly network: SimulatedNetwork;
}

/** Of a frame between regions: its first byte, and the kind of the message that gives leases. */
const CONTROL = 0;
const ENTRIES = 1;
const ANSWER = 10;

const SPLIT = 'trap: a range is split while siblings exist';

interface Entered {
  readonly region: Region;
  /** By partition: what came over any link, in whatever order. */
  readonly heard: Map<number, VersionVector>;
}

/**
 * What regions go through that neither an answer nor a log tells of: seen on the wire, in the account and in
 * the product's own metrics. Frames are read here with a parser of our own; when it no longer understands
 * them, its counters stand still, and the run fails for that.
 */
export class RarePaths {
  readonly #options: RarePathsOptions;
  readonly #entered = new Map<string, Entered>();
  readonly #runs = new Map<string, number>();
  readonly #counts = new Map<string, number>();

  constructor(options: RarePathsOptions) {
    this.#options = options;
    this.#watchAccount();
    options.network.onReceived = (from, to, frame) => {
      if (frame[0] === ENTRIES) this.#readEntries(from, to, frame);
      else if (frame[0] === CONTROL) this.#readMessage(from, frame);
    };
  }

  #add(name: string, count = 1): void {
    this.#counts.set(name, (this.#counts.get(name) ?? 0) + count);
  }

  enter(region: Region): void {
    this.#entered.set(region.name, { region, heard: new Map() });
  }

  /** The region's life is over. */
  leave(name: string): void {
    const refusals = this.#entered.get(name)?.region.metrics().clockRefusals ?? 0;
    this.#add('trap: a clock is too far ahead to be followed', refusals);
    this.#entered.delete(name);
  }

  tally(): ReadonlyMap<string, number> {
    for (const name of [...this.#entered.keys()]) this.leave(name);
    return this.#counts;
  }

  /** A merge procedure is run; its first argument is the write that lost. */
  ran({ arguments: [incoming] }: ScriptRun): void {
    const { value = '' } = incoming as { readonly value?: string };
    this.#add('merge procedures run');
    if (this.#runs.has(value)) this.#add('merge procedures run again');
    else if (isMade(value)) this.#add('trap: what a merge procedure wrote loses');
    this.#runs.set(value, this.runsOver(value) + 1);
  }

  /** How often a merge procedure was run for a loser with this value. */
  runsOver(value: string): number {
    return this.#runs.get(value) ?? 0;
  }

  #watchAccount(): void {
    const { directory, container } = this.#options;
    directory.onChange((state, previous) => {
      const [now, before] = [state.quorum.origins, previous.quorum.origins];
      // Where regions come and go the set follows them.
      if (state.regions === previous.regions && now !== before) {
        if (before.some((origin) => !now.includes(origin))) this.#add('quorums shrunk');
        if (now.some((origin) => !before.includes(origin))) this.#add('quorums grown again');
      }
      const old = previous.containers[container.rid]?.partitions ?? [];
      const left = new Set(state.containers[container.rid]?.partitions.map(({ number }) => number));
      for (const { number } of old) if (!left.has(number) && this.#hasSiblings(number)) this.#add(SPLIT);
    });
  }

  #hasSiblings(number: number): boolean {
    return [...this.#entered.values()].some(({ region }) => {
      const partition = partitionOf(region, number);
      return (partition?.items.unsettled.counts.siblings ?? 0) > 0;
    });
  }

  #readMessage(from: string, frame: Uint8Array): void {
    const { consistency, regions } = this.#options.directory.state;
    const needsLeases = consistency.level === 'Strong' || consistency.level === 'BoundedStaleness';
    // Only the write region has any to give.
    if (!needsLeases || from !== regions[0]?.name) return;
    const reader = new ByteReader(frame, 1);
    reader.uint();
    if (reader.u8() !== ANSWER) return;
    reader.f64();
    reader.f64();
    for (let clocks = reader.uint(); clocks > 0; clocks--) {
      reader.uint();
      reader.f64();
    }
    this.#add(reader.f64() > 0 ? 'leases given' : 'leases refused');
  }

  #readEntries(from: string, to: string, frame: Uint8Array): void {
    const { directory, network } = this.#options;
    const entered = this.#entered.get(to);
    if (entered === undefined) return;
    const reader = new ByteReader(frame, 1);
    reader.uint();
    reader.uint();
    while (reader.remaining > 0) {
      const number = reader.u32be();
      const partition = partitionOf(entered.region, number);
      const heard = entered.heard.get(number) ?? new VersionVector();
      entered.heard.set(number, heard);
      if (partition !== undefined) heard.join(partition.applied.vector);
      for (let left = reader.u32be(); left > 0; left--) {
        const { dot, context } = peekEntry(reader.raw(reader.u32be()));
        if (heard.covers(dot)) continue;
        if (!heard.coversAll(context)) this.#add('trap: a write overtakes one that it rests on');
        heard.advance(dot.origin, dot.n);
        const origin = directory.state.regions.find((region) => region.origin === dot.origin)?.name;
        const isRelayed = origin !== undefined && origin !== from && origin !== to;
        if (isRelayed && network.isCut(origin, to)) this.#add('trap: a write comes round a cut link');
      }
    }
  }
}

function partitionOf(region: Region, number: number): Partition | undefined {
  const partition = region.partitions.get(number);
  return partition instanceof Partition ? partition : undefined;
}
