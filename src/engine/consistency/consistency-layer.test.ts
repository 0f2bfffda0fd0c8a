import { expect, test } from 'vitest';
import type { ConsistencyLevel, Directory } from '../../account/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { createNodeRuntime } from '../../runtime/index.ts';
import type { Items } from '../items-interface.ts';
import type { Forwarder } from '../links/forwarder.ts';
import type { ItemResult, ItemTarget } from '../messages.ts';
import { ResultError } from '../requests/result-error.ts';
import { ConsistencyGuard } from './consistency-guard.ts';
import { withConsistency } from './consistency-layer.ts';
import type { LevelGate } from './level-gate.ts';

const HEAD = {
  containerRid: 'c',
  containerPath: 'dbs/d/colls/c',
  rangeId: '0',
  sessionToken: '0:1#1#1=1',
  lsn: 1,
  basedOn: 0,
  charge: 1,
};

/** Regions of an account at one level, of which some hold leases and some reach each other. */
class Regions {
  readonly #level: ConsistencyLevel;
  readonly #names = ['A', 'B', 'C', 'D'];
  readonly holders = new Set(this.#names);
  readonly silent = new Set<string>();
  readonly asked: string[] = [];
  /** The local answer of a region, or undefined if it must forward the read. */
  answer: (region: string) => ItemResult | undefined = () => ({ ...HEAD }) as ItemResult;

  constructor(level: ConsistencyLevel) {
    this.#level = level;
  }

  /** The items of a region, for its clients or for other regions. */
  items(region: string, isForwarded = false): Items {
    const forwarder: Forwarder = {
      call: async (name, { request }) => {
        this.asked.push(name);
        if (this.silent.has(name)) throw new DatabaseError('ServiceUnavailable', '');
        return this.items(name, true).read(request as ItemTarget);
      },
      close: () => undefined,
    };
    const read = async (request: ItemTarget) =>
      this.answer(region) ?? forwarder.call('A', { kind: 'read', request });
    const guard = new ConsistencyGuard({
      runtime: createNodeRuntime(),
      region,
      directory: this.#directory(),
      gate: this.#gate(region),
      forwarder: isForwarded ? undefined : forwarder,
      commitTimeoutMs: 1_000,
    });
    return withConsistency({ read } as unknown as Items, guard, () => expect.unreachable());
  }

  #directory(): Directory {
    const regions = this.#names.map((name) => ({ name, phase: name === 'D' ? 'offline' : undefined }));
    return {
      state: { consistency: { level: this.#level }, containers: {}, regions, fencing: { generation: 0 } },
      onChange: () => () => undefined,
    } as unknown as Directory;
  }

  #gate(region: string): LevelGate {
    const kind = this.#level === 'Strong' ? 'strong' : 'bounded';
    return {
      kind,
      holdsLease: () => this.holders.has(region),
      isLeaseDue: () => false,
    } as unknown as LevelGate;
  }
}

const TARGET = { path: { database: 'd', container: 'c' }, id: 'x', partitionKey: ['p'] };

test.each(['Strong', 'BoundedStaleness'] as const)(
  'a read at %s is charged double only once, whichever region answers',
  async (level) => {
    const regions = new Regions(level);
    const read = async () => (await regions.items('B').read(TARGET)).charge;
    expect(await read()).toBe(2);
    // As for a session token that B has not reached.
    regions.answer = (region) => (region === 'B' ? undefined : ({ ...HEAD } as ItemResult));
    expect(await read()).toBe(2);
    regions.holders.delete('B');
    expect(await read()).toBe(2);
    regions.answer = () => {
      throw new ResultError('NotFound', '', HEAD);
    };
    await expect(read()).rejects.toMatchObject({ head: { charge: 2 } });
  },
);

test('at Strong any region with a lease is asked, the write region first, and none that is offline', async () => {
  const regions = new Regions('Strong');
  regions.holders.delete('C');
  const read = async () => (await regions.items('C').read(TARGET)).etag;
  regions.answer = (region) => ({ ...HEAD, etag: region }) as ItemResult;
  expect(await read()).toBe('A');
  regions.silent.add('A');
  expect(await read()).toBe('B');
  regions.holders.delete('B');
  await expect(read()).rejects.toMatchObject({ code: 'ServiceUnavailable' });
  expect(regions.asked.join('')).toBe('AABAB');
});
