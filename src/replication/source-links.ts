/**
 * The pulling side of replication: one `PullLink` to each region that this one pulls from (a *replication
 * source*).
 *
 * Normally those are the neighbours in the account's topology, and each is asked only for its own writes. Two
 * things change that. `Reach` notices that a region is unreachable or that its writes are overdue, and all
 * sources are then asked for them. `Repair` notices that a neighbour is cut off, and links are then opened to
 * all members. What the sources send besides entries goes to `PeerProgress` and the commit tracker.
 */
import type { Origin } from '../causality/index.ts';
import type { PartitionNumber } from '../log/index.ts';
import type { Network } from '../runtime/index.ts';
import type { PeerProgress } from './peer-progress.ts';
import type { Intake } from './pull/intake.ts';
import { type Member, PullLink } from './pull/pull-link.ts';
import type { Question } from './pull/pull-session.ts';
import { Reach } from './pull/reach.ts';
import { Repair } from './pull/repair.ts';
import type { ReplicationOptions } from './replication-options.ts';

/** How long an entry may wait for a dependency before that dependency is requested from all sources. */
const MISSING_MS = 1_000;

export class SourceLinks {
  /** By region. */
  readonly #links = new Map<string, PullLink>();
  #members: readonly Member[] = [];
  readonly #options: ReplicationOptions;
  readonly #network: Network;
  readonly #intake: Intake;
  readonly #progress: PeerProgress;
  readonly #reach: Reach;
  readonly #repair = new Repair();

  constructor(options: ReplicationOptions, network: Network, intake: Intake, progress: PeerProgress) {
    this.#options = options;
    this.#network = network;
    this.#intake = intake;
    this.#progress = progress;
    this.#reach = new Reach({
      self: options.self.origin,
      members: () => this.#members.map(({ origin }) => origin),
      retired: options.retired,
    });
  }

  /** The other regions of the account. */
  get members(): readonly Member[] {
    return this.#members;
  }

  isMember(region: string, origin: Origin): boolean {
    return this.#members.some((one) => one.region === region && one.origin === origin);
  }

  /** Rereads the option `members`. The links follow at the next `relink`. */
  readMembers(): void {
    this.#members = this.#options.members().filter(({ region }) => region !== this.#options.self.region);
  }

  linkTo(region: string): PullLink | undefined {
    return this.#links.get(region);
  }

  get isIdle(): boolean {
    return [...this.#links.values()].every((link) => link.isIdle);
  }

  subscribe(number: PartitionNumber): void {
    for (const link of this.#links.values()) link.subscribe(number);
  }

  unsubscribe(number: PartitionNumber): void {
    for (const link of this.#links.values()) link.unsubscribe(number);
  }

  noteChanges(numbers: readonly PartitionNumber[]): void {
    for (const link of this.#links.values()) link.noteChanges(numbers);
  }

  /** Whether some source has said that it cannot send the partition's entries. */
  isUnavailable(number: PartitionNumber): boolean {
    return [...this.#links.values()].some((link) => link.unavailable.has(number));
  }

  askBeyondWindow(number: PartitionNumber): void {
    for (const link of this.#links.values()) link.askBeyondWindow(number);
  }

  /** Like `askBeyondWindow`, on the blocked links that pull this origin's writes. False if there is none. */
  askBlocked(number: PartitionNumber, origin: Origin): boolean {
    const blocked = [...this.#links.values()].filter((link) => link.wants.includes(origin) && link.isBlocked);
    for (const link of blocked) link.askBeyondWindow(number);
    return blocked.length > 0;
  }

  restart(reason: string): void {
    for (const link of this.#links.values()) link.restart(reason);
  }

  close(): void {
    for (const link of this.#links.values()) link.close();
  }

  /** Begins and ends links, so that there is one to every neighbour, or to every member during a repair. */
  relink(): void {
    const neighbours = this.#options.neighbours?.();
    const wanted = this.#members.filter((member) => this.#repair.isWanted(member, neighbours));
    const current = new Map(wanted.map((member) => [member.region, member]));
    for (const [region, link] of this.#links) {
      const member = current.get(region);
      if (member?.address === link.member.address && member.origin === link.member.origin) continue;
      this.#links.delete(region);
      this.#reach.leave(link.member.origin);
      link.close();
    }
    for (const member of wanted) if (!this.#links.has(member.region)) this.#link(member);
    this.updateWants();
  }

  #link(member: Member): void {
    this.#reach.note(member.origin, this.#options.runtime.monotonicMs());
    const { runtime, account, epoch, self, table, levels } = this.#options;
    const link = new PullLink({
      runtime,
      network: this.#network,
      account,
      epoch,
      self,
      member,
      table,
      intake: this.#intake,
      wants: () => this.#reach.wantsFrom(member.origin, this.#options.runtime.monotonicMs()),
      allOrigins: () => this.#reach.allOrigins(),
      onRows: (rows) => {
        const wayMs = this.#progress.visibility.wayMs(member.origin);
        for (const row of rows) this.#progress.learn(row, row.origin, row.ageMs + wayMs);
      },
      knownOf: (partition) => this.#progress.knownOf(partition, member.origin),
      onKnown: (rows) => {
        for (const { partition, vector } of rows) this.#progress.isWhole(partition, member.origin, vector);
      },
      question: () => this.#question(member.origin),
      onAnswer: (answer) => this.#progress.answered(member.origin, answer),
      onCommitted: (rows) => {
        for (const { partition, vector } of rows) levels.commits.advance(partition, vector);
      },
      onUnavailable: this.#options.seeding?.onUnavailable,
      needsLease: () => levels.leases.areNeeded,
      onChange: () => this.updateWants(),
    });
    this.#links.set(member.region, link);
  }

  updateWants(): void {
    for (const link of this.#links.values()) link.updateWants();
  }

  /** The contents of the next heartbeat to `source`. */
  #question(source: Origin): Question {
    const roundTripMs = this.#progress.visibility.roundTripMs(source) ?? -1;
    return { askedAtMs: this.#options.runtime.monotonicMs(), roundTripMs, helpHops: this.#repair.hops };
  }

  /** Links to more members if the puller's question asks for help with a broken path. */
  help(puller: Origin, { helpHops }: Question): void {
    if (this.#repair.help(puller, this.#options.runtime.monotonicMs(), helpHops)) this.relink();
  }

  tickLinks(nowMs: number): void {
    const missing = this.#intake.missing(MISSING_MS);
    this.#reach.miss([...missing, ...this.#options.levels.takeOverdue()], nowMs);
    for (const link of this.#links.values()) {
      if (link.isLive) this.#reach.note(link.member.origin, nowMs);
      link.tick(missing.size > 0);
    }
  }

  /** Begins a repair when a member has been unreachable, and ends it when none is. */
  repair(nowMs: number): void {
    const neighbours = this.#options.neighbours?.();
    if (this.#repair.update(nowMs, neighbours, this.#members, this.#reach.reachedAtMs)) this.relink();
  }
}
