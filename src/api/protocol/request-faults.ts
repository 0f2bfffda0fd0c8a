/**
 * Injected faults for single requests.
 *
 * An API asks `isActive` for each request on items, and only then describes the request to `strike`. An
 * injected error is an ordinary DatabaseError, so it reaches the client as a real one would.
 *
 * The call comes after authentication and before any effect. The API also closes the connection; over HTTP it
 * returns a marked response, which nodes and proxies pass on to the listener that holds the client's socket.
 * Each node matches on its own copy of the rules, and asks the process that lists the faults to count a hit.
 * A count that was divided among the nodes could leave none to the node that gets the request.
 *
 * Rejected: in the engine, one request can be many operations, some of which the API retries itself, and
 * there is no connection. A proxy in front of the server would parse five protocols again, and clients follow
 * the addresses that the server announces.
 */
import { DatabaseError, type ErrorCode } from '../../errors/index.ts';
import type { CostApi, SlowLog } from '../../monitor/index.ts';
import type { PartitionKey } from '../../resource/index.ts';
import type { Runtime } from '../../runtime/index.ts';

export const FAULT_APIS = ['nosql', 'mongo', 'cassandra', 'gremlin', 'table'] as const;
const READS = ['read', 'query', 'change-feed'] as const;
const WRITES = ['create', 'replace', 'upsert', 'patch', 'delete', 'batch', 'execute', 'commit'] as const;
export const FAULT_OPERATIONS = [...READS, 'write', ...WRITES] as const;
export const FAULT_EFFECTS = [
  'throttle',
  'retry-with',
  'gone',
  'unavailable',
  'timeout',
  'delay',
  'reset',
  'lose-reply',
] as const;

export type FaultOperation = (typeof READS)[number] | (typeof WRITES)[number];
type Effect = (typeof FAULT_EFFECTS)[number];

export type RequestMatch = {
  readonly api?: CostApi;
  readonly region?: string;
  /** `DATABASE/CONTAINER`, or a container's name in any database. */
  readonly container?: string;
  readonly operation?: FaultOperation | 'write';
  /** One value, or the leading components of a key. */
  readonly partitionKey?: KeyValue | KeyValue[];
};

type KeyValue = string | number | boolean | null;

/** A rule has either `count` or `probability`. */
export type RequestFault = {
  readonly kind: 'request';
  readonly match: RequestMatch;
  readonly effect: Effect;
  /** The length of a delay, or the time after which a throttled client may retry. */
  readonly ms?: number;
  readonly count?: number;
  readonly probability?: number;
  /** The requests that the rule has struck so far. */
  readonly hits: number;
};

export interface RequestRule {
  readonly id: string;
  readonly fault: RequestFault;
}

/** A request, as far as rules can tell it from others. */
export interface FaultTarget {
  readonly api: CostApi;
  readonly containers: readonly { readonly database: string; readonly container: string }[];
  /** Everything that the request does; the first names it in the report. */
  readonly operations: readonly FaultOperation[];
  /** The partition keys that the request names. It may throw the error of a malformed request. */
  keys(): readonly PartitionKey[];
  /** For a request that gives hashes in place of a key: whether they all belong to this key or prefix. */
  isWithin?(prefix: readonly string[]): boolean;
  /** Whether the client has addressed a partition key range by its id. */
  readonly namesRange?: boolean;
  /** Makes the API close the connection in place of this request's reply. */
  loseReply(): void;
}

interface FaultContext {
  readonly engine: { readonly region: string };
  readonly slowLog?: SlowLog | undefined;
}

export interface RequestFaultsOptions {
  readonly runtime: Pick<Runtime, 'random' | 'after'>;
  /** Counts a hit in the process that owns the rules. False if the rule is used up or removed. */
  readonly claim: (id: string) => Promise<boolean>;
}

const ERRORS = {
  throttle: 'TooManyRequests',
  'retry-with': 'RetryWith',
  gone: 'ReplicaOutdated',
  unavailable: 'RegionDown',
  timeout: 'RequestTimeout',
  // This error only ends the request. The client never sees it.
  reset: 'ServiceUnavailable',
} as const satisfies Partial<Record<Effect, ErrorCode>>;
const RETRY_MS_DEFAULT = 100;

export function isUsedUp({ count, hits }: RequestFault): boolean {
  return count !== undefined && hits >= count;
}

/** One process's copy of the rules. */
export class RequestFaults {
  /** Whether any rule can strike. While it is false, a request costs only the test of this field. */
  isActive = false;
  readonly #options: RequestFaultsOptions;
  #rules: readonly RequestRule[] = [];
  /** For each delayed request, the function that releases it and the id of its rule. */
  readonly #delayed = new Map<() => void, string>();

  constructor(options: RequestFaultsOptions) {
    this.#options = options;
  }

  /** Replaces the rules. The requests that a removed rule has delayed go on at once. */
  follow(rules: readonly RequestRule[]): void {
    this.#rules = rules.filter(({ fault }) => !isUsedUp(fault));
    this.isActive = this.#rules.length > 0;
    for (const [release, id] of this.#delayed) if (!rules.some((rule) => rule.id === id)) release();
  }

  /**
   * Applies the oldest rule that strikes the request. Call it after authentication and before any effect.
   * Resolves if the request is to run, and otherwise rejects with its DatabaseError.
   */
  async strike({ engine, slowLog }: FaultContext, target: FaultTarget): Promise<void> {
    const rule = await this.#choose(engine.region, target);
    if (rule === undefined) return;
    const { effect, ms } = rule.fault;
    const [place = { database: '', container: '' }] = target.containers;
    slowLog?.costs?.noteFault(target.api, place, `${effect} ${target.operations[0]}`);
    if (effect === 'delay') return this.#delay(rule.id, ms ?? 0);
    if (effect === 'reset' || effect === 'lose-reply') target.loseReply();
    if (effect === 'lose-reply') return;
    // Clients handle 410/1002 only where they named the range.
    const code = effect === 'gone' && target.namesRange ? 'PartitionKeyRangeGone' : ERRORS[effect];
    const details = effect === 'throttle' ? { retryAfterMs: ms ?? RETRY_MS_DEFAULT } : {};
    throw new DatabaseError(code, `The injected fault ${rule.id} (${effect}) has struck.`, details);
  }

  async #choose(region: string, target: FaultTarget): Promise<RequestRule | undefined> {
    const { runtime, claim } = this.#options;
    for (const rule of this.#rules) {
      const { match, probability } = rule.fault;
      if (!matches(match, region, target)) continue;
      if (probability !== undefined && runtime.random() >= probability) continue;
      // While the owner is unreachable, a counted rule does not strike, so it never exceeds its count.
      if (await claim(rule.id).catch(() => probability !== undefined)) return rule;
    }
    return undefined;
  }

  #delay(id: string, ms: number): Promise<void> {
    return new Promise((resolve) => {
      const release = (): void => {
        cancel();
        this.#delayed.delete(release);
        resolve();
      };
      const cancel = this.#options.runtime.after(ms, release);
      this.#delayed.set(release, id);
    });
  }
}

function matches(match: RequestMatch, region: string, target: FaultTarget): boolean {
  const { api = target.api, region: wanted = region, container: name, operation, partitionKey } = match;
  if (api !== target.api || wanted !== region) return false;
  const isNamed = ({ database, container }: FaultTarget['containers'][number]): boolean =>
    name === container || name === `${database}/${container}`;
  if (name !== undefined && !target.containers.some(isNamed)) return false;
  const isWanted = (one: FaultOperation): boolean =>
    operation === 'write' ? WRITES.some((write) => write === one) : operation === one;
  if (operation !== undefined && !target.operations.some(isWanted)) return false;
  if (partitionKey === undefined) return true;
  // Components are compared as text: a command line has no types, and Cassandra stores its keys as text.
  const prefix = [partitionKey].flat().map(String);
  if (target.isWithin?.(prefix)) return true;
  return target.keys().some((key) => prefix.every((text, at) => at < key.length && text === String(key[at])));
}
