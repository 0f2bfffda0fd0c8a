import { describe, expect, test } from 'vitest';
import type { Origin } from '../../causality/index.ts';
import { normalizeContainer } from '../../resource/index.ts';
import { initialAccountState } from '../initial-state.ts';
import { rangesOf } from '../ranges.ts';
import type { AccountState, ContainerRecord, Positions } from '../state.ts';
import { applyCommand } from './apply-command.ts';
import type { Command } from './command.ts';
import { dueReport } from './merges.ts';

const timeMs = 1_700_000_000_000;

/** Of regions A and B, with one container that began with `throughput` and has the least by now. */
class Account {
  state: AccountState = initialAccountState({
    id: 'tested',
    tokenSecret: 'secret',
    regions: ['A', 'B'],
    multipleWriteRegions: true,
    consistency: { level: 'Session', stalenessOperations: 100_000, stalenessSeconds: 300 },
  });
  readonly containerRid: string;

  constructor(throughput = 18_000) {
    const { rid: databaseRid } = this.run({ kind: 'createDatabase', id: 'd', timeMs });
    const definition = normalizeContainer({ id: 'c', partitionKey: { paths: ['/pk'], version: 2 } });
    const rate = { kind: 'manual', throughput } as const;
    const made = this.run({ kind: 'createContainer', databaseRid, definition, throughput: rate, timeMs });
    this.containerRid = made.rid;
    this.provide(2_000);
  }

  run<C extends Command>(command: C) {
    const { state, result } = applyCommand(this.state, command);
    this.state = state;
    return result;
  }

  provide(throughput: number): void {
    const [rid = ''] = Object.keys(this.state.offers);
    this.run({ kind: 'replaceOffer', rid, throughput: { kind: 'manual', throughput }, timeMs });
  }

  get container(): ContainerRecord {
    return this.state.containers[this.containerRid] as ContainerRecord;
  }

  /** Each as `id: partitions < parents`. */
  get ranges(): string[] {
    return rangesOf(this.container).map(
      ({ id, partitions, parents }) => `${id}: ${partitions.map((one) => one.id)} < ${parents}`,
    );
  }

  begin(kind: 'beginMerge' | 'beginSplit', rangeId: string) {
    return this.run({ kind, containerRid: this.containerRid, rangeId });
  }

  /** The next report that a region owes for the first merge, if any. */
  due(origin: Origin, positions: Positions = {}) {
    const [merge] = this.container.merges ?? [];
    const report = merge && dueReport(merge, { epoch: this.state.epoch, origin, positions });
    return report && ({ kind: 'reportMerge', containerRid: this.containerRid, ...report } as const);
  }

  /** All regions send their due reports, each with its own positions. */
  report(positions: Readonly<Record<Origin, Positions>> = {}): void {
    for (let round = 0; round < 3; round++) {
      for (const { origin } of this.state.regions) {
        const report = this.due(origin, positions[origin]);
        if (report !== undefined) this.run(report);
      }
    }
  }

  merge(rangeId: string): void {
    this.begin('beginMerge', rangeId);
    this.report();
  }
}

const refused = (code: string) => expect.objectContaining({ code });

describe('a merge', () => {
  test('lists two neighbours as one range, and leaves their partitions as they are', () => {
    const account = new Account();
    const before = account.container;
    account.merge('1');
    expect(account.ranges).toEqual(['0: 0 < ', '3: 1,2 < 1,2']);
    expect(account.container.partitions).toMatchObject(before.partitions);
    account.merge('0');
    expect(account.ranges).toEqual(['4: 0,1,2 < 0,1,2,3']);
    expect(rangesOf(account.container)[0]?.range).toEqual({ min: '', max: 'FF' });
  });

  test('waits until every region has all writes that any region has reported', () => {
    const account = new Account();
    account.begin('beginMerge', '0');
    const told: Record<Origin, Positions> = { 1: { 0: [[1, 5]], 1: [] }, 2: { 0: [[1, 4]], 1: [[2, 7]] } };
    account.report(told);
    expect([account.due(1, told[1]), account.due(2, told[2])]).toEqual([undefined, undefined]);
    const all: Positions = { 0: [[1, 5]], 1: [[2, 7]] };
    account.report({ ...told, 1: all });
    expect(account.ranges).toHaveLength(3);
    account.report({ 2: all });
    expect(account.ranges).toHaveLength(2);
  });

  test('accepts no positions before all regions have acknowledged the merge', () => {
    const account = new Account();
    account.begin('beginMerge', '0');
    const heard = account.due(1) as Command;
    account.run(heard);
    expect(account.due(1)).toBeUndefined();
    expect(() => account.run(heard)).toThrow(refused('Conflict'));
    expect(() => account.run({ ...heard, round: 'told' } as Command)).toThrow(refused('Conflict'));
  });

  test('restarts when a region loses its disk, and with it writes that no other had', () => {
    const account = new Account();
    account.begin('beginMerge', '0');
    account.report({ 2: { 0: [[2, 9]] } });
    const late = account.due(1, { 0: [[2, 9]] }) as Command;
    account.run({ kind: 'renewOrigin', region: 'B' });
    expect(() => account.run(late)).toThrow(refused('Conflict'));
    account.report();
    expect(account.ranges).toHaveLength(2);
  });

  test('is refused for a range that is gone, last, changing, or needed for the throughput', () => {
    const account = new Account(24_000);
    expect(() => account.begin('beginMerge', '9')).toThrow(refused('PartitionKeyRangeGone'));
    expect(() => account.begin('beginMerge', '3')).toThrow(refused('BadRequest'));
    account.provide(30_000);
    account.begin('beginMerge', '0');
    expect(() => account.begin('beginMerge', '1')).toThrow(refused('Conflict'));
    expect(() => account.begin('beginSplit', '1')).toThrow(refused('Conflict'));
    expect(() => account.begin('beginMerge', '2')).toThrow('calls for 3 ranges');
    account.provide(2_000);
    account.begin('beginSplit', '3');
    expect(() => account.begin('beginMerge', '2')).toThrow(refused('Conflict'));
  });

  test('makes no range of more than sixteen partitions', () => {
    const account = new Account(17 * 6_000);
    const lowest = () => rangesOf(account.container)[0]?.id ?? '';
    for (let parts = 1; parts < 16; parts++) account.merge(lowest());
    expect(() => account.merge(lowest())).toThrow('at most 16');
  });
});

test('a merged range splits at once at its former boundary, and then like any other', () => {
  const account = new Account(12_000);
  const { containerRid } = account;
  account.merge('0');
  const elsewhere = { kind: 'beginSplit', containerRid, rangeId: '2', at: '01' } as const;
  expect(() => account.run(elsewhere)).toThrow(refused('BadRequest'));
  expect(account.begin('beginSplit', '2')).toEqual(['3', '4']);
  expect(account.ranges).toEqual(['3: 0 < 0,2', '4: 1 < 1,2']);
  expect(account.begin('beginSplit', '4')).toEqual(['7', '8']);
  account.run({ kind: 'finishSplit', containerRid, rangeId: '1' });
  expect(account.ranges).toEqual(['3: 0 < 0,2', '7: 5 < 1,2,4', '8: 6 < 1,2,4']);
});
