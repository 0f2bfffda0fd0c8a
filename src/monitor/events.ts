/** An account's event log: failovers and changes of regions, ranges and settings, worded for its operator. */
import {
  type AccountChange,
  type AccountState,
  dropsBy,
  editedRids,
  findRegion,
  isHiddenDatabase,
  namedChoices,
  rangesOf,
  roleOf,
  servingRegions,
} from '../account/index.ts';
import type { Runtime } from '../runtime/index.ts';
import type { Documents } from './files.ts';
import { namesOf, type RegionReading } from './sampler.ts';

export interface AccountEvent {
  /** Unix milliseconds. */
  readonly time: number;
  readonly kind: 'failover' | 'region' | 'link' | 'split' | 'merge' | 'setting' | 'alert' | 'drop';
  readonly message: string;
}

type Happening = Omit<AccountEvent, 'time'>;

export const EVENTS_MAX = 500;
const FILE = 'events';
const PHASES = { joining: 'is joining', leaving: 'is leaving', offline: 'is offline', online: 'is online' };
const HEALTH = {
  region: { up: 'answers again', down: 'does not answer' },
  link: { up: 'is back', down: 'is down' },
};

/** The latest events of an account, except those of its alerts. */
export class Events {
  readonly #runtime: Pick<Runtime, 'nowMs'>;
  /** The regions that answered the last health check; undefined before the first. */
  #answered: ReadonlySet<string> | undefined;
  #events: readonly AccountEvent[] = [];
  #saved = this.#events;

  constructor(runtime: Pick<Runtime, 'nowMs'>) {
    this.#runtime = runtime;
  }

  /** Newest first. */
  get list(): readonly AccountEvent[] {
    return this.#events;
  }

  noteChange(before: AccountState, after: AccountState): void {
    this.#add([
      ...failovers(before, after),
      ...regionChanges(before, after),
      ...rangeChanges(before, after),
      ...settingChanges(before, after),
    ]);
  }

  /** Records the homes and choices to merge that a drop has ended, and returns those messages. */
  noteDrops(before: AccountState, after: AccountState, change: AccountChange): string[] {
    const messages = endedChoices(before, after, change);
    this.#add(messages.map((message) => ({ kind: 'setting', message })));
    return messages;
  }

  /**
   * Records the serving regions, and the links between those that answer, that have gone down or come back
   * since the last health check. Returns the messages about links.
   */
  noteHealth(state: AccountState, answering: readonly RegionReading[]): string[] {
    const names = servingRegions(state).map(({ name }) => name);
    const readings = answering.filter(({ region }) => names.includes(region));
    for (const name of names) {
      const isUp = readings.some(({ region }) => region === name);
      this.#noteChanged('region', name, isUp);
    }
    const answered = this.#answered;
    this.#answered = new Set(readings.map(({ region }) => region));
    const isBroken = ({ peers }: RegionReading, to: RegionReading) =>
      peers.some(({ region, isConnected, isRelayed }) => region === to.region && !isConnected && !isRelayed);
    return readings.flatMap((one) =>
      readings.flatMap((other) => {
        if (one.region >= other.region) return [];
        const isUp = !isBroken(one, other) && !isBroken(other, one);
        // The others may not have reconnected yet to a region that has just started.
        if (!isUp && [one, other].some(({ region }) => answered?.has(region) === false)) return [];
        const link = `The link between ${one.region} and ${other.region}`;
        return this.#noteChanged('link', link, isUp);
      }),
    );
  }

  /** The log itself tells what is down, so an outage that a restart ends gets its closing event too. */
  #noteChanged(kind: keyof typeof HEALTH, subject: string, isUp: boolean): string[] {
    const [up, down] = [`${subject} ${HEALTH[kind].up}.`, `${subject} ${HEALTH[kind].down}.`];
    const last = this.#events.find(({ message }) => message === up || message === down)?.message ?? up;
    const message = isUp ? up : down;
    if (message === last) return [];
    this.#add([{ kind, message }]);
    return [message];
  }

  async load(files: Documents): Promise<void> {
    if ((await files.list()).includes(FILE)) this.#events = (await files.read<AccountEvent[]>(FILE)) ?? [];
    this.#saved = this.#events;
  }

  async save(files: Documents): Promise<void> {
    const events = this.#events;
    if (events !== this.#saved) await files.write(FILE, events);
    this.#saved = events;
  }

  #add(happenings: readonly Happening[]): void {
    if (happenings.length === 0) return;
    const time = Math.floor(this.#runtime.nowMs());
    this.#events = [...happenings.map((one) => ({ time, ...one })), ...this.#events].slice(0, EVENTS_MAX);
  }
}

function failovers(before: AccountState, after: AccountState): Happening[] {
  const forced = (after.failovers ?? []).filter(({ id }) => !before.failovers?.some((old) => old.id === id));
  const messages = forced.map(({ region, successor, shard }) => {
    const scope = shard === undefined ? '' : ` of shard ${shard}`;
    return `Forced failover${scope} from ${region} to ${successor}.`;
  });
  const [from, to] = [before.regions[0]?.name, after.regions[0]?.name];
  if (from !== to && forced.length === 0) {
    const role = after.multipleWriteRegions ? 'first region' : 'write region';
    messages.push(`The ${role} changed from ${from} to ${to}.`);
  }
  return messages.map((message) => ({ kind: 'failover', message }));
}

function regionChanges(before: AccountState, after: AccountState): Happening[] {
  const phasesOf = ({ regions }: AccountState) =>
    new Map(regions.map(({ name, phase }) => [name, PHASES[phase ?? 'online']]));
  const [old, now] = [phasesOf(before), phasesOf(after)];
  return [...new Set([...old.keys(), ...now.keys()])]
    .filter((name) => old.get(name) !== now.get(name))
    .map((name) => ({ kind: 'region', message: `${name} ${now.get(name) ?? 'was removed'}.` }));
}

function rangeChanges(before: AccountState, after: AccountState): Happening[] {
  const rids = editedRids(before.containers, after.containers) ?? Object.keys(after.containers);
  return [...rids].flatMap((rid): Happening[] => {
    const [earlier, container] = [before.containers[rid], after.containers[rid]];
    if (earlier === undefined || container === undefined || earlier === container) return [];
    if (isHiddenDatabase(container.databaseRid)) return [];
    const [old = [], now = []] = [earlier, container].map((one) => rangesOf(one).map(({ id }) => id));
    const [gone, added] = [old.filter((id) => !now.includes(id)), now.filter((id) => !old.includes(id))];
    if (gone.length === 0) return [];
    const kind = added.length > gone.length ? 'split' : 'merge';
    const ranges = (ids: string[]) => `${ids.length === 1 ? 'range' : 'ranges'} ${ids.join(', ')}`;
    const name = namesOf(after, container.rid)?.join('/');
    const verb = kind === 'split' ? 'split' : 'merged';
    return [{ kind, message: `${name} ${verb} ${ranges(gone)} into ${ranges(added)}.` }];
  });
}

function endedChoices(before: AccountState, after: AccountState, change: AccountChange): string[] {
  const dropped = [
    ...(change.databases?.removed ?? []).flatMap((rid) => {
      const { id: database = '', home } = before.databases[rid] ?? {};
      return { database, container: undefined, home };
    }),
    ...dropsBy(before, change).map((drop) => ({ ...drop, home: before.containers[drop.rid]?.home })),
  ];
  return dropped.flatMap(({ database, container, home }) => {
    // A truncation, and a copy that takes its original's place, keep the choice.
    const isKept = () =>
      namedChoices(after).some((one) => one.database === database && one.container === container);
    if (home === undefined || isKept()) return [];
    const name = container === undefined ? database : `${database}/${container}`;
    const choice = home === false ? 'its choice to merge' : `its home ${home}`;
    return `${name} was dropped with ${choice}. If you create it again, set that again with orrery home.`;
  });
}

function writeModeOf({ multipleWriteRegions, regions }: AccountState): string {
  if (!multipleWriteRegions) return 'One region accepts writes.';
  const isForAll = regions.every(({ role }) => role !== 'read');
  return isForAll ? 'All regions accept writes.' : 'Several regions can accept writes.';
}

function roleChanges(before: AccountState, after: AccountState): string[] {
  return after.regions.flatMap((region) => {
    const earlier = findRegion(before, region.name);
    const isChanged = earlier !== undefined && earlier.role !== region.role;
    return isChanged ? `The role of ${region.name} changed to ${roleOf(after, region)}.` : [];
  });
}

function settingChanges(before: AccountState, after: AccountState): Happening[] {
  const messages: string[] = [];
  if (before.consistency.level !== after.consistency.level)
    messages.push(
      `The consistency level changed from ${before.consistency.level} to ${after.consistency.level}.`,
    );
  if (before.multipleWriteRegions !== after.multipleWriteRegions) messages.push(writeModeOf(after));
  else if (after.regions !== before.regions) messages.push(...roleChanges(before, after));
  return messages.map((message) => ({ kind: 'setting', message }));
}
