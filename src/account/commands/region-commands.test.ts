import { describe, expect, test } from 'vitest';
import { type AccountPlan, initialAccountState } from '../initial-state.ts';
import type { AccountState } from '../state.ts';
import { servingRegions, takesWrites } from '../topology/region-roles.ts';
import { applyCommand } from './apply-command.ts';
import type { Command, CommandResult } from './command.ts';

const SESSION = { level: 'Session', stalenessOperations: 100_000, stalenessSeconds: 300 } as const;
const STRONG = { ...SESSION, level: 'Strong' } as const;

class Account {
  state: AccountState;

  constructor(plan: Partial<AccountPlan> = {}) {
    const regions = ['West US', 'North Europe', 'Japan East'];
    this.state = initialAccountState({
      id: 'a',
      tokenSecret: 'secret',
      regions,
      multipleWriteRegions: false,
      consistency: SESSION,
      ...plan,
    });
  }

  do<C extends Command>(command: C): CommandResult<C> {
    const { state, result } = applyCommand(this.state, command);
    this.state = state;
    return result;
  }

  /** The code of the refusal, which must leave everything as it was. */
  refusal(command: Command): string | undefined {
    const before = JSON.stringify(this.state);
    try {
      this.do(command);
      return undefined;
    } catch (error) {
      expect(JSON.stringify(this.state)).toBe(before);
      return (error as { readonly code?: string }).code;
    }
  }

  get serving(): string[] {
    return servingRegions(this.state).map(({ name }) => name);
  }

  get writers(): string[] {
    return this.state.regions.map(({ name }) => name).filter((name) => takesWrites(this.state, name));
  }

  add(region: string): void {
    const { origin, name } = this.do({ kind: 'addRegion', region });
    this.do({ kind: 'admitRegion', region: name, origin });
  }
}

describe('adding', () => {
  test('a new region is a member at once, and serves once it is admitted', () => {
    const account = new Account({ multipleWriteRegions: true });
    const added = account.do({ kind: 'addRegion', region: 'brazilsouth' });
    expect(added).toEqual({ name: 'Brazil South', origin: 4, place: 3, phase: 'joining' });
    expect(account.state.epoch, 'there is another origin').toBe(2);
    expect(account.serving).not.toContain('Brazil South');
    expect(account.writers).not.toContain('Brazil South');
    expect(account.refusal({ kind: 'admitRegion', region: 'Brazil South', origin: 3 })).toBe('Conflict');
    account.do({ kind: 'admitRegion', region: 'Brazil South', origin: 4 });
    expect(account.serving.at(-1)).toBe('Brazil South');
    expect(account.writers).toContain('Brazil South');
    const again = { kind: 'admitRegion', region: 'Brazil South', origin: 4 } as const;
    expect(account.do(again), 'it was told twice to join').toEqual(account.state.regions.at(-1));
  });

  test('admitting a region that is being removed changes nothing', () => {
    const account = new Account({ multipleWriteRegions: true });
    account.do({ kind: 'addRegion', region: 'Brazil South' });
    const leaving = account.do({ kind: 'beginRemoval', region: 'Brazil South' });
    expect(account.do({ kind: 'admitRegion', region: 'Brazil South', origin: 4 })).toEqual(leaving);
  });

  test('a duplicate region, an invalid name and a full account are refused', () => {
    const account = new Account();
    expect(account.refusal({ kind: 'addRegion', region: 'west us' })).toBe('Conflict');
    expect(account.refusal({ kind: 'addRegion', region: '/' })).toBe('BadRequest');
    expect(account.refusal({ kind: 'addRegion', region: 'UK South', placesMax: 3 })).toBe('BadRequest');
  });

  test('a freed place is reused, but an origin never is', () => {
    const account = new Account();
    account.do({ kind: 'beginRemoval', region: 'North Europe' });
    account.do({ kind: 'completeRemoval', region: 'North Europe' });
    expect(account.do({ kind: 'addRegion', region: 'UK South' })).toMatchObject({ origin: 4, place: 1 });
  });

  test('staleness bounds that are valid only for one region prevent adding a second', () => {
    const consistency = { level: 'BoundedStaleness', stalenessOperations: 10, stalenessSeconds: 5 } as const;
    const alone = new Account({ regions: ['A'], consistency });
    expect(alone.refusal({ kind: 'addRegion', region: 'B' })).toBe('BadRequest');
    const reckless = new Account({ regions: ['A', 'B'], consistency });
    expect(reckless.refusal({ kind: 'addRegion', region: 'C' }), 'smaller ones were permitted').toBe(
      undefined,
    );
  });
});

describe('removing', () => {
  test('a region takes no more writes, then it is gone, and its writes are relayed', () => {
    const account = new Account({
      multipleWriteRegions: true,
      topology: { kind: 'star', hub: 'Japan East' },
    });
    account.do({ kind: 'beginRemoval', region: 'Japan East' });
    expect(account.writers).toEqual(['West US', 'North Europe']);
    expect(account.state.regions).toHaveLength(3);
    account.do({ kind: 'completeRemoval', region: 'Japan East' });
    expect(account.state).toMatchObject({ epoch: 2, retiredOrigins: [3], topology: { kind: 'star' } });
    expect(account.state.topology).not.toHaveProperty('hub');
  });

  test('a removal can be cancelled by bringing the region online', () => {
    const account = new Account({ multipleWriteRegions: true });
    account.do({ kind: 'beginRemoval', region: 'West US' });
    account.do({ kind: 'bringOnline', region: 'West US' });
    account.do({ kind: 'admitRegion', region: 'West US', origin: 1 });
    expect(account.serving).toEqual(['North Europe', 'Japan East', 'West US']);
  });

  test('the write region of a single-write account, and the last one, cannot be removed', () => {
    const single = new Account();
    expect(single.refusal({ kind: 'beginRemoval', region: 'West US' })).toBe('BadRequest');
    const last = new Account({ regions: ['A'], multipleWriteRegions: true });
    last.do({ kind: 'addRegion', region: 'B' });
    expect(last.refusal({ kind: 'beginRemoval', region: 'A' }), 'the other has yet to join').toBe(
      'BadRequest',
    );
    expect(last.refusal({ kind: 'completeRemoval', region: 'B' }), 'nobody began to').toBe('Conflict');
    expect(last.refusal({ kind: 'beginRemoval', region: 'C' })).toBe('NotFound');
  });
});

describe('priorities', () => {
  test('name each region once, and leave the write region where it is', () => {
    const account = new Account();
    const order = (...regions: string[]): Command => ({ kind: 'changePriorities', regions });
    account.do(order('West US', 'Japan East', 'North Europe'));
    expect(account.serving).toEqual(['West US', 'Japan East', 'North Europe']);
    expect(account.refusal(order('Japan East', 'West US', 'North Europe'))).toBe('BadRequest');
    expect(account.refusal(order('West US', 'Japan East'))).toBe('BadRequest');
    expect(account.refusal(order('West US', 'West US', 'Japan East'))).toBe('BadRequest');
    expect(account.state.epoch).toBe(1);
  });

  test('choose the hub among several write regions, and raise the epoch', () => {
    const account = new Account({ multipleWriteRegions: true });
    account.do({ kind: 'changePriorities', regions: ['North Europe', 'Japan East', 'West US'] });
    expect(account.serving[0]).toBe('North Europe');
    expect(account.state.epoch).toBe(2);
  });
});

describe('a manual failover', () => {
  test('allows no writes until the successor has caught up', () => {
    const account = new Account();
    expect(account.writers).toEqual(['West US']);
    account.do({ kind: 'beginHandover', to: 'Japan East' });
    expect(account.writers).toEqual([]);
    expect(account.refusal({ kind: 'beginHandover', to: 'North Europe' })).toBe('Conflict');
    expect(account.refusal({ kind: 'beginRemoval', region: 'North Europe' })).toBe('Conflict');
    expect(account.refusal({ kind: 'completeHandover' }), 'it has yet to be passed').toBe('Conflict');
    account.do({ kind: 'passHandover' });
    expect(account.writers, 'the old one may not have heard').toEqual([]);
    expect(account.refusal({ kind: 'cancelHandover' })).toBe('Conflict');
    account.do({ kind: 'completeHandover' });
    expect(account.writers).toEqual(['Japan East']);
    expect(account.serving).toEqual(['Japan East', 'West US', 'North Europe']);
    expect(account.state.epoch).toBe(2);
  });

  test('can be cancelled without any effect', () => {
    const account = new Account();
    const { revision: _, ...before } = account.state;
    account.do({ kind: 'beginHandover', to: 'Japan East' });
    account.do({ kind: 'cancelHandover' });
    expect(account.state).toMatchObject(before);
    expect(account.refusal({ kind: 'completeHandover' })).toBe('Conflict');
  });

  test('is refused with several write regions, and while failover is automatic', () => {
    const multi = new Account({ multipleWriteRegions: true });
    expect(multi.refusal({ kind: 'beginHandover', to: 'Japan East' })).toBe('BadRequest');
    const account = new Account({ automaticFailover: true });
    expect(account.refusal({ kind: 'beginHandover', to: 'Japan East' })).toBe('BadRequest');
    account.do({ kind: 'changeAutomaticFailover', isOn: false });
    expect(account.refusal({ kind: 'beginHandover', to: 'West US' }), 'it writes already').toBe('BadRequest');
    account.do({ kind: 'beginHandover', to: 'Japan East' });
  });

  test('at Strong only a region of the quorum set may take over', () => {
    const account = new Account({ consistency: STRONG });
    account.do({ kind: 'changeQuorum', expectedEpoch: 1, origins: [1, 2] });
    expect(account.refusal({ kind: 'beginHandover', to: 'Japan East' })).toBe('Conflict');
    const offline = { kind: 'takeOffline', region: 'West US' } as const;
    expect(account.refusal({ ...offline, successor: 'Japan East' })).toBe('Conflict');
    account.do({ ...offline, successor: 'North Europe' });
    expect(account.state.quorum).toEqual({ epoch: 3, origins: [2] });
  });
});

describe('a region that is lost', () => {
  test('is replaced as the write region once it is silent, and returns with the last priority', () => {
    const account = new Account();
    const offline = { kind: 'takeOffline', region: 'West US' } as const;
    expect(account.refusal(offline), 'somebody must succeed it').toBe('NotFound');
    account.do({ ...offline, successor: 'Japan East' });
    expect(account.writers).toEqual([]);
    expect(account.serving).toEqual(['Japan East', 'North Europe']);
    expect(account.state.epoch).toBe(2);
    expect(account.refusal({ kind: 'cancelHandover' }), 'the old one is gone').toBe('Conflict');
    account.do({ kind: 'completeHandover' });
    expect(account.writers).toEqual(['Japan East']);
    account.do({ kind: 'bringOnline', region: 'West US' });
    expect(account.serving, 'not before it has caught up').toEqual(['Japan East', 'North Europe']);
    account.do({ kind: 'admitRegion', region: 'West US', origin: 1 });
    expect(account.serving).toEqual(['Japan East', 'North Europe', 'West US']);
  });

  test('can be taken offline in the middle of a manual failover', () => {
    const account = new Account();
    account.do({ kind: 'beginHandover', to: 'Japan East' });
    account.do({ kind: 'takeOffline', region: 'West US', successor: 'North Europe' });
    account.do({ kind: 'completeHandover' });
    expect(account.writers).toEqual(['North Europe']);
  });

  test('is removed from the quorum set', () => {
    const account = new Account({ consistency: STRONG, regions: ['A', 'B'] });
    account.do({ kind: 'takeOffline', region: 'B' });
    expect(account.state.quorum.origins).toEqual([1]);
    expect(account.refusal({ kind: 'takeOffline', region: 'A' }), 'the last one').toBe('BadRequest');
  });
});
