/**
 * A node's view of the cluster: the other nodes, whether they are live, and the shards that they lead.
 *
 * Each node publishes a record about itself (`Member`). One node in each region, the *registrar*, collects
 * the records and sends their changes to the others, so a takeover is noticed without the coordinator. The
 * addresses are also saved on disk, for a restart. All this is only a hint for routing: a shard's log decides
 * who leads it.
 */
import type { Origin } from '../causality/index.ts';
import type { LoggedValue } from './logs/logged-value.ts';
import { type Contact, Contacts, type ContactsOptions, isLive } from './membership/contacts.ts';
import { Gossip, type GossipOptions } from './membership/gossip.ts';
import type { Lead, Member } from './membership/member.ts';
import type { ListCall, ListReply } from './membership/member-list.ts';

export interface MembersOptions extends Omit<GossipOptions, 'contacts'>, Pick<ContactsOptions, 'admits'> {
  /** The nodes known at the last run, so that a restart needs no coordinator. */
  readonly saved: LoggedValue<readonly Member[]>;
  /** A supervisor names the nodes, through `adopt`. */
  readonly isSupervised: boolean;
  readonly onChange: () => void;
}

/** The nodes that a coordinator can call. */
export type LiveMembers = Pick<Members, 'live' | 'leaderOf'>;

interface Leader {
  readonly member: Member;
  readonly lead: Lead;
}

const FORGET_MS = 3_600_000;
/** A registrar asks the coordinator for its nodes this often, in case two groups of nodes have never met. */
const DISCOVER_MS = 30_000;

export class Members {
  readonly #options: MembersOptions;
  readonly #contacts: Contacts;
  readonly #gossip: Gossip | undefined;
  /** A cache, because every routed request looks up a leader. It is cleared when a node's record changes. */
  #leaders: Map<string, Leader> | undefined;
  /** By address. Most changes of a record leave its saved part as it is. */
  readonly #savedTexts = new Map<string, string>();
  #isSaveDue = false;
  #coordinates: number | undefined;
  #discoveredAtMs = Number.NEGATIVE_INFINITY;
  #isStopped = false;

  constructor(options: MembersOptions) {
    this.#options = options;
    const contacts = new Contacts({ ...options, onChange: (...change) => this.#changed(...change) });
    this.#contacts = contacts;
    if (options.isSupervised) return;
    this.#gossip = new Gossip({ ...options, contacts, self: () => this.#self() });
    this.#gossip.introduce(options.saved.value);
  }

  /** This node's record, to be sent to another. */
  own(): Member {
    return this.#gossip?.own() ?? this.#self();
  }

  /** Every known node, this one first. */
  all(): (Member & { readonly isLive: boolean })[] {
    const others = [...this.#contacts.values()].map((one) => ({ ...one.member, isLive: isLive(one) }));
    return [{ ...this.#self(), isLive: true }, ...others];
  }

  /** This node, and those that answer it or its registrar. */
  live(): Member[] {
    const found = [this.#self()];
    for (const contact of this.#contacts.values()) if (isLive(contact)) found.push(contact.member);
    return found;
  }

  /** The other nodes that may be running: the live ones, and those that have not been called yet. */
  unlost(): Member[] {
    return [...this.#contacts.values()].flatMap(({ member, state }) => (state === 'lost' ? [] : member));
  }

  /** Whether another node is among the live ones. */
  isLive(address: string | undefined): boolean {
    return isLive(this.#contacts.get(address ?? ''));
  }

  /** The live node that reports the highest term for a shard of a region. */
  leaderOf(origin: Origin | undefined, shard: number): Member | undefined {
    return this.#allLeaders().get(`${origin}/${shard}`)?.member;
  }

  /** The leader, unless it reports that its lease has lapsed. */
  leaseholderOf(origin: Origin | undefined, shard: number): Member | undefined {
    const leader = this.#allLeaders().get(`${origin}/${shard}`);
    return leader?.lead.outage === 'lapse' ? undefined : leader?.member;
  }

  isResigning(origin: Origin | undefined, shard: number): boolean {
    return this.#allLeaders().get(`${origin}/${shard}`)?.lead.isResigning === true;
  }

  /** Whether all the shards that a node leads are about to go to others. */
  isLeaving(address: string): boolean {
    const { leads = [] } = this.live().find((member) => member.address === address) ?? {};
    return leads.length > 0 && leads.every(({ isResigning }) => isResigning);
  }

  /** Whether another node is lost, or has not heard that it has a successor. It will hardly answer a call. */
  isDeposed(address: string): boolean {
    const contact = this.#contacts.get(address);
    if (contact === undefined || !isLive(contact)) return true;
    const isReplaced = ({ origin, shard, isResigning }: Lead) =>
      !isResigning && this.leaderOf(origin, shard)?.address !== address;
    return contact.member.leads.some(isReplaced);
  }

  /** Whether a leader in any region waits for a planned switchover of its log's database. */
  hasSwitchover(): boolean {
    for (const { lead } of this.#allLeaders().values()) if (lead.outage === 'switchover') return true;
    return false;
  }

  #allLeaders(): ReadonlyMap<string, Leader> {
    if (this.#leaders === undefined) {
      this.#leaders = new Map();
      for (const member of this.live()) {
        for (const lead of member.leads) {
          const key = `${lead.origin}/${lead.shard}`;
          if (lead.term > (this.#leaders.get(key)?.lead.term ?? -1)) this.#leaders.set(key, { member, lead });
        }
      }
    }
    return this.#leaders;
  }

  /** The live node that reports the highest term as the coordinator. */
  coordinator(): string | undefined {
    let found = { address: this.#options.address, term: this.#coordinates ?? -1 };
    for (const contact of this.#contacts.values()) {
      const { address, coordinates: term = -1 } = contact.member;
      if (term > found.term && isLive(contact)) found = { address, term };
    }
    return found.term < 0 ? undefined : found.address;
  }

  /** How many live nodes of this region have a lower address. */
  rank(): number {
    const { address, region } = this.#options;
    return [...this.#contacts.values()].filter(
      (one) => isLive(one) && one.member.region === region && one.member.address < address,
    ).length;
  }

  /** Whether the next heartbeat should fetch the coordinator's list. */
  wantsDiscovery(): boolean {
    if (this.#gossip?.role !== 'acting') return this.#gossip?.isFollowing !== true;
    return this.#options.runtime.monotonicMs() - this.#discoveredAtMs >= DISCOVER_MS;
  }

  /** Takes a record that came directly from its node. */
  hear(member: Member): void {
    if (!this.#isStopped) this.#contacts.hear(member);
  }

  /** Answers a registrar. */
  takeList(call: ListCall): ListReply {
    return this.#gossip?.takeList(call) ?? { member: this.own() };
  }

  /** Pings a node. If a call to it has failed, it is marked as lost unless it answers soon. */
  check(address: string, hasFailed: boolean): void {
    this.#gossip?.suspect(address, hasFailed ? 'lost' : undefined);
  }

  /**
   * Call it when the coordinator has answered, with its list if it sent one. A node that has long been
   * silent is forgotten if its region has others.
   */
  discover(members: readonly Member[] | undefined): void {
    const nowMs = this.#options.runtime.monotonicMs();
    for (const contact of this.#contacts.values()) {
      if (isLive(contact) || nowMs - contact.atMs < FORGET_MS) continue;
      const { address, region } = contact.member;
      if ((members ?? this.live()).some((one) => one.region === region)) this.#contacts.forget(address);
    }
    if (members === undefined) return;
    this.#discoveredAtMs = nowMs;
    this.#gossip?.introduce(members);
  }

  /** Replaces the list by a supervisor's, which knows its nodes without gossip. */
  adopt(members: readonly Member[]): void {
    const contacts = this.#contacts;
    contacts.batch(() => {
      for (const { member } of contacts.values()) contacts.forget(member.address);
      for (const member of members) contacts.hear(member);
    });
  }

  /** Tells every node of a change here at once. */
  announce(): void {
    this.#gossip?.announce();
    this.#notify();
  }

  /** Announces that this node's term as the coordinator has begun, or ended. */
  coordinate(term: number | undefined): void {
    this.#coordinates = term;
    this.announce();
  }

  /** Gives up the registrar's job, before this node hands over its shards. */
  retire(): void {
    this.#gossip?.retire();
  }

  stop(): void {
    this.#isStopped = true;
    this.#gossip?.stop();
  }

  #self(): Member {
    const [registrar, coordinates] = [this.#gossip?.role, this.#coordinates];
    return {
      ...this.#options.self(),
      ...(registrar !== undefined && { registrar }),
      ...(coordinates !== undefined && { coordinates }),
    };
  }

  #changed(addresses: readonly string[], isUrgent: boolean): void {
    this.#leaders = undefined;
    if (this.#gossip !== undefined) {
      this.#gossip.noteChanges(addresses, isUrgent);
      this.#save(addresses);
    }
    this.#notify();
  }

  #save(addresses: readonly string[]): void {
    let isNews = false;
    for (const address of addresses) {
      const contact = this.#contacts.get(address);
      const text = contact && JSON.stringify(lastingPartOf(contact));
      isNews ||= text === undefined || text !== this.#savedTexts.get(address);
      if (text === undefined) this.#savedTexts.delete(address);
      else this.#savedTexts.set(address, text);
    }
    if (!isNews || this.#isSaveDue) return;
    this.#isSaveDue = true;
    const lasting = () => {
      this.#isSaveDue = false;
      return [...this.#contacts.values()].map(lastingPartOf);
    };
    // Ignore a failure here: the node watches its log for failures.
    this.#options.saved.update(lasting).catch(() => undefined);
  }

  #notify(): void {
    this.#leaders = undefined;
    this.#options.onChange();
  }
}

/**
 * The part of a record that is saved. It leaves out what changes often, because each change is a disk write.
 */
function lastingPartOf(contact: Contact): Member {
  const { holdings: _holdings, coordinates: _term, stamp: _stamp, registrar, ...member } = contact.member;
  return { ...member, leads: [], ...(registrar === 'acting' && isLive(contact) && { registrar }) };
}
