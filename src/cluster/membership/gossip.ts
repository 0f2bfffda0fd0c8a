/**
 * Spreads each node's record (its address, and the shards that it leads) to all others (decision 154).
 *
 * If every node called every other, the calls would grow with the square of the cluster. So each region
 * elects a *registrar*: the candidate with the lowest address fills a vacancy, and of two registrars the
 * higher one yields. The registrar calls its region's nodes each second, which collects their records, and
 * sends them the changes of its *list* of live nodes. Registrars exchange their regions' lists.
 *
 * Without a registrar, a node calls all others. With one, it calls only those for which its own knowledge
 * (`contacts`) differs from the list: see `#isNeeded`. So a wrong list costs extra calls, but never overrides
 * what the node has seen itself.
 */
import { assert, type Logger } from '../../base/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import { problemReporter } from '../cluster-error.ts';
import { Loop } from '../loop.ts';
import type { Peers } from '../peers.ts';
import { type Contact, type Contacts, isLive } from './contacts.ts';
import { ListCopies } from './list-copies.ts';
import type { Member } from './member.ts';
import { type ListCall, type ListChanges, type ListReply, MemberList } from './member-list.ts';
import { Timers } from './timers.ts';

export interface GossipOptions {
  readonly runtime: Runtime;
  readonly logger: Logger;
  readonly peers: Pick<Peers, 'call'>;
  readonly contacts: Contacts;
  readonly address: string;
  readonly region: string;
  /** The node's record, with its `role` and without a stamp. */
  readonly self: () => Member;
  /** Until then the node is no registrar, because its peers may be too old to take a list. */
  readonly hasAccount: () => boolean;
}

/** The state of the calls to one node. */
interface Line {
  readonly report: (error: unknown) => void;
  /** Set while there are calls. */
  loop?: Loop | undefined;
  /** One call is to be made, whatever the lists say. */
  isDue: boolean;
  /** The version of this registrar's list that the other node has. */
  version?: number | undefined;
}

const GOSSIP_MS = 1_000;
/** For a live node of another region, which has no part in this region's takeovers. */
const REMOTE_GOSSIP_MS = 2_000;
/** A node that has just started looks for its region's registrar for this long, before it may become one. */
const CANDIDACY_MS = 1_500;
/** For this long, a node that knows more than SMALL_CLUSTER_MAX others calls only the likely registrars. */
const START_MS = 3_000;
const SMALL_CLUSTER_MAX = 12;
const FIRST_CALLS = 3;
/** A registrar collects the changes that do not affect routing for this long. */
const COLLECT_MS = 250;
/** If the registrar takes longer to hear of a new leader, that leader tells all nodes itself. */
const CONFIRM_MS = 500;
/** How long a suspected node has to answer, before it is marked as slow or lost. */
const PATIENCE_MS = { slow: 1_000, lost: 1_500 };

/** Gives a node's record a new serial whenever it has changed. `life` tells the process from earlier ones. */
class StampedRecord {
  serial = 0;
  readonly #life: string;
  #last: { readonly text: string; readonly member: Member } | undefined;

  constructor(life: string) {
    this.#life = life;
  }

  stamp(record: Member, onChange: (member: Member) => void): Member {
    const text = JSON.stringify(record);
    if (this.#last?.text === text) return this.#last.member;
    const member = { ...record, stamp: { life: this.#life, serial: ++this.serial } };
    this.#last = { text, member };
    onChange(member);
    return member;
  }
}

/** When a large cluster starts, its nodes wait for a registrar instead of connecting to each other. */
class StartPhase {
  /** While it is set, the node begins calls only to these addresses. */
  #firstCalls: readonly string[] | undefined;
  #isOver = false;

  choose(contacts: Contacts, region: string): void {
    const known = [...contacts.values()].map(({ member }) => member);
    if (this.#isOver || known.length <= SMALL_CLUSTER_MAX) return;
    const local = known.filter((member) => member.region === region).map(({ address }) => address);
    this.#firstCalls = local.sort().slice(0, FIRST_CALLS);
  }

  mayCall(address: string): boolean {
    return this.#firstCalls?.includes(address) ?? true;
  }

  end(): void {
    this.#isOver = true;
    this.#firstCalls = undefined;
  }
}

export class Gossip {
  readonly #options: GossipOptions;
  readonly #copies: ListCopies;
  readonly #lines = new Map<string, Line>();
  readonly #timers: Timers;
  readonly #own: StampedRecord;
  readonly #start = new StartPhase();
  /** Set while this node is the registrar. */
  #list: MemberList | undefined;
  #candidacy: 'early' | 'ready' | 'retired' = 'early';
  /**
   * The region's registrar and, while there is none, the node that will become it. Undefined for this node
   * itself.
   */
  #registrar: Contact | undefined;
  #successor: Contact | undefined;
  /** The serial of the newest record of this node that its registrar has. */
  #confirmedSerial = 0;
  #isCollecting = false;
  #isStopped = false;

  constructor(options: GossipOptions) {
    this.#options = options;
    this.#timers = new Timers(options.runtime);
    this.#own = new StampedRecord(options.runtime.uuid().slice(-12));
    this.#copies = new ListCopies({
      ...options,
      pauseMs: (region) => this.#pauseMs(region),
      onOverdue: (registrar) => this.suspect(registrar, 'slow'),
      onRemoved: (address) => this.suspect(address, 'lost'),
      onChange: () => this.review(),
    });
    this.#awaitCandidacy();
  }

  get role(): Member['registrar'] {
    if (this.#list !== undefined) return 'acting';
    // A node in its early phase also reports `ready`, or nodes that start together would each find no lower
    // candidate.
    return this.#candidacy === 'retired' ? undefined : 'ready';
  }

  /** Whether the node has a list of its region's registrar, or awaits its first. */
  get isFollowing(): boolean {
    return this.#list === undefined && this.#copies.has(this.#options.region);
  }

  /** The node's record as others get it. */
  own(): Member {
    return this.#own.stamp(this.#options.self(), (changed) => this.#list?.put(changed));
  }

  /**
   * Adds nodes that may or may not be running. A node that knows no others yet first calls only the
   * registrar.
   */
  introduce(members: readonly Member[]): void {
    const { contacts, region } = this.#options;
    const isFirst = [...contacts.values()].length === 0;
    const added = members.flatMap((one) => (contacts.get(one.address) ? [] : (contacts.add(one) ?? [])));
    if (added.length === 0) return;
    const registrar = added.find(({ member }) => member.region === region && member.registrar === 'acting');
    if (isFirst && registrar !== undefined) this.#copies.expect(registrar.member);
    if (isFirst)
      this.#timers.after(START_MS, () => {
        this.#start.end();
        this.review();
      });
    if (this.#list !== undefined) for (const contact of added) this.#call(contact);
    this.#start.choose(contacts, region);
    this.review();
  }

  /** Answers a registrar. */
  takeList(call: ListCall): ListReply {
    const { contacts, region } = this.#options;
    const { registrar } = call;
    if (this.#isStopped) return { member: this.own() };
    contacts.hear(registrar);
    const isLocal = registrar.region === region;
    const version = isLocal && this.#list !== undefined ? undefined : this.#copies.take(call);
    const contact = contacts.get(registrar.address);
    // Open a channel to the registrar: it breaks when the registrar dies, so this node notices at once.
    if (isLocal && version !== undefined && call.changes?.since === 0 && contact) this.#call(contact);
    return { member: this.own(), version };
  }

  /** Passes on changes of the table, if this node is the registrar. */
  noteChanges(addresses: readonly string[], isUrgent: boolean): void {
    for (const address of addresses) {
      const contact = this.#options.contacts.get(address);
      if (contact !== undefined && isLive(contact)) this.#list?.put(contact.member);
      else this.#list?.remove(address);
      if (contact !== undefined) continue;
      void this.#lines.get(address)?.loop?.stop();
      this.#lines.delete(address);
    }
    this.review();
    if (isUrgent) this.#spread();
    else if (this.#list !== undefined && !this.#isCollecting) {
      this.#isCollecting = true;
      this.#timers.after(COLLECT_MS, () => {
        this.#isCollecting = false;
        this.#spread();
      });
    }
  }

  /** Spreads this node's record to every node: through the registrar, or directly if that is slow. */
  announce(): void {
    const { contacts, region } = this.#options;
    for (const contact of contacts.values())
      if (this.#isNeeded(contact) || this.#copies.isFrom(contact.member)) this.#call(contact);
    if (!this.isFollowing) return;
    this.own();
    const { serial } = this.#own;
    this.#timers.after(this.#copies.isOverdue(region) ? 0 : CONFIRM_MS, () => {
      if (this.#confirmedSerial >= serial || this.#list !== undefined) return;
      for (const contact of contacts.values()) if (isLive(contact)) this.#call(contact);
    });
  }

  /** Calls a live node once. With a `verdict`, the node gets that state unless it answers soon. */
  suspect(address: string, verdict?: keyof typeof PATIENCE_MS): void {
    const { contacts } = this.#options;
    const contact = contacts.get(address);
    if (contact === undefined || !isLive(contact)) return;
    this.#call(contact);
    if (verdict === undefined) return;
    const { atMs, member } = contact;
    this.#timers.after(PATIENCE_MS[verdict], () => {
      const isSilent = contact.atMs === atMs && contact.member.stamp?.life === member.stamp?.life;
      if (isSilent) contacts.demote(contact, verdict);
    });
  }

  /** Chooses the registrar, and begins the calls that are needed now. */
  review(): void {
    if (this.#isStopped) return;
    this.#elect();
    for (const contact of this.#options.contacts.values()) if (this.#isNeeded(contact)) this.#open(contact);
  }

  /** Gives up the registrar's job, because the node is about to stop. */
  retire(): void {
    const wasActing = this.#list !== undefined;
    this.#candidacy = 'retired';
    this.#list = undefined;
    if (wasActing) this.announce();
  }

  stop(): void {
    this.#isStopped = true;
    this.#copies.stop();
    this.#timers.stop();
    for (const { loop } of this.#lines.values()) void loop?.stop();
  }

  #awaitCandidacy(): void {
    this.#timers.after(CANDIDACY_MS, () => {
      if (this.#candidacy !== 'early') return;
      if (!this.#options.hasAccount()) return this.#awaitCandidacy();
      this.#candidacy = 'ready';
      this.review();
    });
  }

  /** A registrar stays until it meets one with a lower address. The lowest candidate fills a vacancy. */
  #elect(): void {
    const { contacts, address, region } = this.#options;
    const lowest: { acting?: Contact; ready?: Contact } = {};
    for (const contact of contacts.values()) {
      const { member, state } = contact;
      const isAwaited = this.#copies.awaits(member);
      // Dropping the copy calls `review`, and so this method, again.
      if (isAwaited && (state === 'lost' || member.registrar !== 'acting')) this.#copies.drop(region);
      if (state !== 'live' || member.region !== region || member.registrar === undefined) continue;
      const other = lowest[member.registrar];
      if (other === undefined || member.address < other.member.address) lowest[member.registrar] = contact;
    }
    const precedes = (contact: Contact | undefined) =>
      contact !== undefined && contact.member.address < address;
    if (precedes(lowest.acting)) this.#list = undefined;
    const isVacant = lowest.acting === undefined && this.#list === undefined;
    const isOwnTurn = isVacant && this.#candidacy === 'ready' && !precedes(lowest.ready);
    const successor = isVacant && !isOwnTurn ? lowest.ready : undefined;
    if (successor !== undefined && successor !== this.#successor) this.#call(successor);
    this.#successor = successor;
    this.#registrar = lowest.acting;
    if (isOwnTurn) this.#promote();
  }

  #promote(): void {
    const { runtime, logger, contacts } = this.#options;
    assert(this.#list === undefined, 'a registrar keeps one list');
    assert(this.#candidacy === 'ready', 'only a candidate becomes the registrar');
    const list = new MemberList(runtime.uuid().slice(-12));
    this.#list = list;
    logger.info('this node is the registrar of its region');
    for (const line of this.#lines.values()) line.version = undefined;
    for (const contact of contacts.values()) if (isLive(contact)) list.put(contact.member);
    list.put(this.own());
    this.announce();
  }

  #isNeeded(contact: Contact): boolean {
    const { region } = this.#options;
    const { member } = contact;
    if (isLive(contact) !== this.#copies.isListed(member.address)) return true;
    if (this.#list === undefined) {
      if (this.#copies.has(region)) return contact === this.#successor || this.#copies.awaits(member);
      return this.#start.mayCall(member.address);
    }
    if (member.region === region) return true;
    return isLive(contact) ? member.registrar === 'acting' : !this.#copies.has(member.region);
  }

  #spread(): void {
    if (this.#list === undefined) return;
    for (const contact of this.#options.contacts.values()) {
      const changes = isLive(contact) && this.#isNeeded(contact) ? this.#changesFor(contact) : undefined;
      if (changes !== undefined && changes.put.length + changes.removed.length > 0) this.#call(contact);
    }
  }

  /** Another region gets only this region's nodes, so that no record can circulate between registrars. */
  #changesFor({ member }: Contact): ListChanges | undefined {
    const { region } = this.#options;
    const version = this.#lines.get(member.address)?.version;
    if (version === undefined) return undefined;
    return this.#list?.changesSince(version, member.region === region ? undefined : region);
  }

  #call(contact: Contact): void {
    if (this.#isStopped) return;
    const line = this.#open(contact);
    line.isDue = true;
    line.loop?.wake();
  }

  #open(contact: Contact): Line {
    const { runtime, logger } = this.#options;
    const { address } = contact.member;
    const line = this.#lines.get(address) ?? {
      report: problemReporter(logger, `node ${address}`),
      isDue: false,
    };
    this.#lines.set(address, line);
    if (line.loop !== undefined) return line;
    const step = async () => {
      if (line.isDue || this.#isNeeded(contact)) return this.#exchange(contact, line);
      void line.loop?.stop();
      line.loop = undefined;
    };
    const pauseMs = () => (isLive(contact) ? this.#pauseMs(contact.member.region) : GOSSIP_MS);
    line.loop = new Loop(runtime, pauseMs, step, line.report);
    return line;
  }

  async #exchange(contact: Contact, line: Line): Promise<void> {
    const { peers, contacts, region } = this.#options;
    const { address } = contact.member;
    const list = this.#list;
    const own = this.own();
    const { serial } = this.#own;
    line.isDue = false;
    const changes = this.#changesFor(contact);
    let reply: ListReply;
    try {
      reply =
        list === undefined
          ? { member: await peers.call(address, 'gossip', own) }
          : await peers.call(address, 'list', { registrar: own, id: list.id, changes });
    } catch (error) {
      if (!this.#isStopped) contacts.demote(contact, 'lost');
      throw error;
    }
    if (this.#isStopped) return;
    const { member, version } = reply;
    if (list === this.#list) line.version = version;
    contacts.hear(member);
    if (contact === this.#registrar) this.#confirmedSerial = serial;
    // An ordinary node of another region gets a list only if it still lacks one at the next call.
    if (version === undefined || (member.region !== region && member.registrar !== 'acting')) return;
    const next = this.#changesFor(contact);
    if (next !== undefined && next.put.length + next.removed.length > 0) this.#call(contact);
  }

  #pauseMs(region: string): number {
    return region === this.#options.region ? GOSSIP_MS : REMOTE_GOSSIP_MS;
  }
}
