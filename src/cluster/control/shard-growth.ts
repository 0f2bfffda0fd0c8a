/**
 * Runs `orrery shards add` and `orrery shards remove` on the coordinator, by changing the account's number of
 * shards.
 *
 * Each shard keeps its log in a *log group*: one named PostgreSQL in each region. The account stores only the
 * name, and each node maps it to a URL by its own flags. A node with a wrong URL would bind a new shard to
 * the wrong database for good, so all nodes must agree before a shard is added.
 */
import {
  type AccountState,
  chooseLogGroups,
  DEFAULT_LOG_GROUP,
  type Directory,
  findRegion,
  logGroupsOf,
  servingRegions,
  shardCountOf,
  shardNumbers,
} from '../../account/index.ts';
import type { Growth, LogGroupStatus } from '../../api/management/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { reasonOf } from '../cluster-error.ts';
import { type GroupProbes, PROBE_TIMEOUT_MS } from '../logs/log-groups.ts';
import type { Members } from '../members.ts';
import type { Member } from '../membership/member.ts';
import type { Peers } from '../peers.ts';

export interface ShardGrowthOptions {
  readonly directory: Directory;
  readonly members: Members;
  readonly peers: Peers;
  /** True for a further account, whose shards follow those of the cluster's default account. */
  readonly isTenant: boolean;
}

/** Adds and removes the shards of a running account. Nodes open and close them when they hear of it. */
export class ShardGrowth implements Growth {
  readonly #options: ShardGrowthOptions;

  constructor(options: ShardGrowthOptions) {
    this.#options = options;
  }

  async add(count: number, group: string | undefined): ReturnType<Growth['add']> {
    const { directory, members } = this.#options;
    this.#demandDefaultAccount('add');
    const { state } = directory;
    const names = this.#names();
    if (group !== undefined && !names.includes(group))
      throw new DatabaseError(
        'BadRequest',
        `No node has the log group '${group}'; give each --log-group ${group}=URL.`,
      );
    const logGroups = chooseLogGroups(state, group === undefined ? names : [group], count);
    await this.#demandAgreement(new Set(logGroups.filter((name) => name !== DEFAULT_LOG_GROUP)));
    const first = shardCountOf(state);
    if (shardCountOf(directory.state) !== first)
      throw new DatabaseError('Conflict', 'Another request has added shards meanwhile.');
    const keepers = keepersOf(directory.state, members);
    await directory.execute({ kind: 'addShards', count: first + count, logGroups, isOnline: true, keepers });
    return { added: logGroups.map((_, index) => first + index), logGroups };
  }

  async remove(count: number): Promise<number[]> {
    const { directory } = this.#options;
    this.#demandDefaultAccount('remove');
    const shards = shardNumbers(directory.state);
    await directory.execute({ kind: 'removeShards', count: shards.length - count });
    return shards.slice(shards.length - count);
  }

  isLed(shard: number): boolean {
    const { directory, members } = this.#options;
    return servingRegions(directory.state).every(({ origin }) => members.leaseholderOf(origin, shard));
  }

  logGroups(): LogGroupStatus[] {
    const { directory, members } = this.#options;
    const groups = logGroupsOf(directory.state);
    const nodes = this.#nodes();
    return this.#names().map((name) => {
      const shards = groups.flatMap((group, shard) => (group === name ? shard : []));
      const misses = ({ logGroups = [], holdings }: Member) =>
        ![DEFAULT_LOG_GROUP, ...logGroups].includes(name) || holdings?.missedGroups?.includes(name);
      const regions = directory.state.regions.map(({ name: region, origin }) => ({
        region,
        leaderless: shards.filter((shard) => members.leaseholderOf(origin, shard) === undefined),
        missedBy: nodes
          .filter((node) => node.region === region && misses(node))
          .map(({ address }) => address),
      }));
      return { name, shards, regions };
    });
  }

  #demandDefaultAccount(verb: string): void {
    if (!this.#options.isTenant) return;
    throw new DatabaseError(
      'BadRequest',
      `This account has the shards of the default account; ${verb} them there.`,
    );
  }

  /** The live nodes of the account's regions. */
  #nodes(): Member[] {
    const { directory, members } = this.#options;
    return members.live().filter(({ region }) => findRegion(directory.state, region) !== undefined);
  }

  /** The groups that have shards, and then those that only a node names. */
  #names(): string[] {
    const named = this.#nodes().flatMap(({ logGroups = [] }) => logGroups);
    return [...new Set([...logGroupsOf(this.#options.directory.state), ...named.sort()])];
  }

  /**
   * A shard's log stays in the database of the first node that claims it. So all nodes of a region must reach
   * the same database for the group, and one that is no other group's.
   */
  async #demandAgreement(groups: ReadonlySet<string>): Promise<void> {
    if (groups.size === 0) return;
    const { directory, peers } = this.#options;
    const nodes = this.#nodes();
    const refusal = (reason: string) => new DatabaseError('Conflict', `No shard was added: ${reason}.`);
    for (const { name } of servingRegions(directory.state))
      if (!nodes.some(({ region }) => region === name)) throw refusal(`no node of '${name}' answers`);
    const probe = async ({ address, region, logGroups = [] }: Member) => {
      const lacked = [...groups].find((group) => !logGroups.includes(group));
      if (lacked !== undefined) throw refusal(`the node ${address} needs --log-group ${lacked}=URL`);
      const probes = await peers.call(address, 'probeGroups', undefined, PROBE_TIMEOUT_MS).catch((error) => {
        throw refusal(`the node ${address} does not answer (${reasonOf(error)})`);
      });
      return { address, region, probes };
    };
    const answers = await Promise.all(nodes.map(probe));
    for (const group of groups) {
      const problem = disagreement(group, answers);
      if (problem !== undefined) throw refusal(problem);
    }
  }
}

/**
 * The shards that each node leads now, by its address. The new placement leaves them with that node if it
 * can, because a change of leader ends clients' connections and cursors.
 */
export function keepersOf(state: AccountState, members: Members): Record<string, number[]> {
  const keepers: Record<string, number[]> = {};
  for (const { origin } of state.regions)
    for (const shard of shardNumbers(state)) {
      const address = members.leaderOf(origin, shard)?.address;
      if (address !== undefined) keepers[address] = [...(keepers[address] ?? []), shard];
    }
  return keepers;
}

/** Why the nodes cannot use `group` for a new shard, judging by their probes. Undefined if they can. */
function disagreement(
  group: string,
  answers: readonly (Pick<Member, 'address' | 'region'> & { readonly probes: GroupProbes })[],
): string | undefined {
  const firsts = new Map<string, { readonly address: string; readonly identity: string }>();
  for (const { address, region, probes } of answers) {
    const own = probes[group];
    if (own === undefined || 'problem' in own)
      return `the node ${address} cannot use the log group '${group}' (${own?.problem})`;
    const [twin] =
      Object.entries(probes).find(
        ([name, one]) => name !== group && 'identity' in one && one.identity === own.identity,
      ) ?? [];
    if (twin !== undefined)
      return `the node ${address} has one database for the log groups '${group}' and '${twin}'`;
    const first = firsts.get(region) ?? { address, ...own };
    firsts.set(region, first);
    if (first.identity !== own.identity)
      return `the nodes ${first.address} and ${address} reach different databases as '${group}'`;
  }
  return undefined;
}
