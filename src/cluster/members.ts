import type { Feature } from '../account/index.ts';
import type { Logger } from '../base/index.ts';
import type { Origin } from '../causality/index.ts';
import type { ApiPorts } from '../deployment/index.ts';
import type { Runtime } from '../runtime/index.ts';
import { problemReporter } from './cluster-error.ts';
import type { LoggedValue } from './logs/logged-value.ts';
import { Loop } from './loop.ts';
import type { Peers } from './peers.ts';

/** The shards that a node stores. */
export interface Holdings {
  /** The id of the placement that the node works towards, and whether it has reached its part. */
  readonly placement: number;
  readonly isSettled: boolean;
  /** How many shards that placement has. Absent from releases in which the number is fixed. */
  readonly shardCount?: number;
  readonly held: readonly number[];
  /** The shards that it leads, or could lead without a long replay. */
  readonly warm: readonly number[];
  /** The log groups in which it holds shards and reaches none. Absent in an account with one group. */
  readonly missedGroups?: readonly string[];
}

/** What a node says about itself. */
export interface Member {
  /** `host:port` for other nodes. Identifies the node. */
  readonly address: string;
  readonly region: string;
  /** The URL of the region's SQL API. */
  readonly endpoint: string;
  readonly apiPorts: ApiPorts;
  /** Absent with one shard, and while the node is stopping or cannot reach its only log group. */
  readonly holdings?: Holdings | undefined;
  /** Absent from releases that would look for a moved partition in its first shard. */
  readonly knowsMoves?: true;
  /** The node runs with `--allow-faults`. */
  readonly allowsFaults?: true;
  /** The names of the node's `--log-group` flags. */
  readonly logGroups?: readonly string[];
  /** The account features that the node's release can read. */
  readonly features?: readonly Feature[];
  readonly leads: readonly { readonly origin: Origin; readonly shard: number; readonly term: number }[];
}

export interface MembersOptions {
  readonly runtime: Runtime;
  readonly logger: Logger;
  readonly peers: Peers;
  readonly address: string;
  readonly region: string;
  readonly self: () => Member;
  /** The nodes known at the last run, so that a restart needs no coordinator. */
  readonly saved: LoggedValue<readonly Member[]>;
  /** False for a node whose release is too old for the account. */
  readonly admits: (member: Member) => boolean;
  readonly onChange: () => void;
}

/** The nodes that a coordinator can call. */
export type LiveMembers = Pick<Members, 'live' | 'leaderOf'>;

interface Contact {
  member: Member;
  isLive: boolean;
  heardAtMs: number;
  /** Absent for an adopted node. */
  readonly loop?: Loop;
}

const GOSSIP_MS = 1_000;
/** For a live node of another region, which has no part in this region's takeovers. */
const REMOTE_GOSSIP_MS = 2_000;
const FORGET_MS = 3_600_000;

/**
 * The other nodes and the shards that they lead. Nodes tell each other directly, so a takeover is noticed
 * without the directory. This is only a hint for routing: leadership is decided in the log.
 */
export class Members {
  readonly #options: MembersOptions;
  readonly #contacts = new Map<string, Contact>();
  /** Every routed request asks for a leader, so the answers are kept until a node changes. */
  #leaders: Map<string, { readonly member: Member; readonly term: number }> | undefined;
  #isStopped = false;

  constructor(options: MembersOptions) {
    this.#options = options;
    for (const member of options.saved.value) this.#contact(member);
  }

  /** Every known node, this one first. */
  all(): (Member & { readonly isLive: boolean })[] {
    const others = [...this.#contacts.values()].map(({ member, isLive }) => ({ ...member, isLive }));
    return [{ ...this.#options.self(), isLive: true }, ...others];
  }

  /** False during an upgrade from a release without partition moves. */
  allKnowMoves(): boolean {
    return this.all().every(({ knowsMoves }) => knowsMoves);
  }

  /** This node, and those that answered the last call. */
  live(): Member[] {
    const found = [this.#options.self()];
    for (const { member, isLive } of this.#contacts.values()) if (isLive) found.push(member);
    return found;
  }

  /** Whether another node answered the last call. */
  isLive(address: string | undefined): boolean {
    return this.#contacts.get(address ?? '')?.isLive === true;
  }

  /** The live node that reports the highest term for a shard of a region. */
  leaderOf(origin: Origin | undefined, shard: number): Member | undefined {
    if (this.#leaders === undefined) {
      this.#leaders = new Map();
      for (const member of this.live()) {
        for (const lead of member.leads) {
          const key = `${lead.origin}/${lead.shard}`;
          if (lead.term > (this.#leaders.get(key)?.term ?? -1))
            this.#leaders.set(key, { member, term: lead.term });
        }
      }
    }
    return this.#leaders.get(`${origin}/${shard}`)?.member;
  }

  /** Takes a node's own word. One that is too old is forgotten, so that no request goes to it. */
  hear(member: Member): void {
    if (!this.#options.admits(member)) {
      this.#forget(member.address);
      return;
    }
    const contact = this.#contact(member);
    if (contact === undefined) return;
    const isNews = !contact.isLive || JSON.stringify(contact.member) !== JSON.stringify(member);
    Object.assign(contact, { member, isLive: true, heardAtMs: this.#options.runtime.monotonicMs() });
    if (isNews) this.#changed();
  }

  /** Takes the coordinator's list. A node that has long been silent is forgotten if its region has others. */
  discover(members: readonly Member[]): void {
    const nowMs = this.#options.runtime.monotonicMs();
    for (const [address, { member, heardAtMs }] of this.#contacts) {
      if (nowMs - heardAtMs < FORGET_MS || !members.some(({ region }) => region === member.region)) continue;
      this.#forget(address);
    }
    for (const member of members) this.#contact(member);
  }

  /** Replaces the list by a supervisor's, which knows its nodes without gossip. */
  adopt(members: readonly Member[]): void {
    const { runtime, address } = this.#options;
    this.#contacts.clear();
    for (const member of members.filter((one) => one.address !== address))
      this.#contacts.set(member.address, { member, isLive: true, heardAtMs: runtime.monotonicMs() });
    this.#notify();
  }

  /** Tells every node of a change here at once. */
  announce(): void {
    for (const { loop } of this.#contacts.values()) loop?.wake();
    this.#notify();
  }

  stop(): void {
    this.#isStopped = true;
    for (const { loop } of this.#contacts.values()) void loop?.stop();
  }

  #contact(member: Member): Contact | undefined {
    const { runtime, logger, peers, self } = this.#options;
    const { address } = member;
    if (this.#isStopped || address === this.#options.address) return undefined;
    const known = this.#contacts.get(address);
    if (known !== undefined) return known;
    const gossip = async () => {
      try {
        this.hear(await peers.call(address, 'gossip', self()));
      } catch (error) {
        const wasLive = contact.isLive;
        contact.isLive = false;
        if (wasLive) this.#notify();
        throw error;
      }
    };
    const isRemote = member.region !== this.#options.region;
    const pauseMs = (): number => (isRemote && contact.isLive ? REMOTE_GOSSIP_MS : GOSSIP_MS);
    const loop = new Loop(runtime, pauseMs, gossip, problemReporter(logger, `node ${address}`));
    const contact: Contact = { member, isLive: false, heardAtMs: runtime.monotonicMs(), loop };
    this.#contacts.set(address, contact);
    return contact;
  }

  #forget(address: string): void {
    void this.#contacts.get(address)?.loop?.stop();
    if (this.#contacts.delete(address)) this.#changed();
  }

  #changed(): void {
    const { saved } = this.#options;
    const members = [...this.#contacts.values()].map(({ member }) => ({
      ...member,
      leads: [],
      holdings: undefined,
    }));
    // The node watches its log for failures.
    saved.update(() => members).catch(() => undefined);
    this.#notify();
  }

  #notify(): void {
    this.#leaders = undefined;
    this.#options.onChange();
  }
}
