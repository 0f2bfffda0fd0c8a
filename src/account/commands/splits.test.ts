import { describe, expect, test } from 'vitest';
import { normalizeContainer } from '../../resource/index.ts';
import { initialAccountState } from '../initial-state.ts';
import type { AccountState, ContainerRecord } from '../state.ts';
import { applyCommand } from './apply-command.ts';
import type { Command } from './command.ts';

const timeMs = 1_700_000_000_000;

function start(): { state: AccountState; rid: string } {
  const initial = initialAccountState({
    id: 'tested',
    tokenSecret: 'secret',
    regions: ['A', 'B', 'C'],
    multipleWriteRegions: true,
    consistency: { level: 'Session', stalenessOperations: 100_000, stalenessSeconds: 300 },
  });
  const { state, result: database } = applyCommand(initial, { kind: 'createDatabase', id: 'd', timeMs });
  const definition = normalizeContainer({
    id: 'c',
    partitionKey: { paths: ['/pk'], kind: 'Hash', version: 2 },
  });
  const made = applyCommand(state, {
    kind: 'createContainer',
    databaseRid: database.rid,
    definition,
    timeMs,
  });
  return { state: made.state, rid: made.result.rid };
}

function run(state: AccountState, ...commands: Command[]): AccountState {
  return commands.reduce((now, command) => applyCommand(now, command).state, state);
}

const container = (state: AccountState, rid: string): ContainerRecord => {
  const record = state.containers[rid];
  if (record === undefined) throw new RangeError('the container is there');
  return record;
};

const idsOf = ({ partitions }: ContainerRecord) => partitions.map(({ id }) => id);

describe('a split', () => {
  const { state, rid } = start();
  const begin = (rangeId: string): Command => ({ kind: 'beginSplit', containerRid: rid, rangeId });
  const report = (rangeId: string, origin: number): Command => ({
    kind: 'reportSplit',
    containerRid: rid,
    rangeId,
    origin,
  });
  const finish = (rangeId: string): Command => ({ kind: 'finishSplit', containerRid: rid, rangeId });

  test('finishes with the report of the last region, not before', () => {
    const begun = run(state, begin('0'), report('0', 1), report('0', 3), report('0', 3));
    expect(idsOf(container(begun, rid))).toEqual(['0']);
    const done = container(run(begun, report('0', 2)), rid);
    expect(idsOf(done)).toEqual(['1', '2']);
    expect(done).not.toHaveProperty('splits');
    expect(done.etag).toBe(container(state, rid).etag);
  });

  test('stays pending when a region that is not ready asks for a hold', () => {
    const hold: Command = { kind: 'holdSplit', containerRid: rid, rangeId: '0' };
    const held = container(run(state, begin('0'), report('0', 2), hold, hold), rid);
    expect(held.splits).toMatchObject([{ parent: '0', ready: [2], holds: 2 }]);
    expect(() => run(state, hold)).toThrow(expect.objectContaining({ code: 'NotFound' }));
  });

  test('does not count the report of a region that has lost its disk since', () => {
    const begun = run(state, begin('0'), report('0', 1), report('0', 2), {
      kind: 'renewOrigin',
      region: 'A',
    });
    expect(idsOf(container(run(begun, report('0', 3)), rid))).toEqual(['0']);
    expect(idsOf(container(run(begun, report('0', 3), report('0', 4)), rid))).toEqual(['1', '2']);
  });

  test('gives every generation the whole key space, new ids, and disjoint item numbers', () => {
    let now = state;
    for (let generation = 0; generation < 4; generation++) {
      for (const id of idsOf(container(now, rid))) now = run(now, begin(id), finish(id));
    }
    const { partitions } = container(now, rid);
    expect(partitions).toHaveLength(16);
    for (const [place, { range, parents, ancestors }] of partitions.entries()) {
      expect(range.min).toBe(partitions[place - 1]?.range.max ?? '');
      expect(parents).toHaveLength(4);
      expect(ancestors).toHaveLength(4);
    }
    expect(partitions.at(-1)?.range.max).toBe('FF');
    expect(partitions.map(({ share }) => share).sort((a = 0, b = 0) => a - b)).toEqual(
      Array.from({ length: 16 }, (_, share) => share),
    );
    expect(new Set(partitions.flatMap(({ id, parents }) => [id, ...parents])).size).toBe(31);
    expect(new Set(partitions.flatMap(({ number, ancestors = [] }) => [number, ...ancestors])).size).toBe(31);
  });

  test('is refused for a range that is not there, or is being split', () => {
    const begun = run(state, begin('0'));
    expect(() => run(state, begin('1'))).toThrow(expect.objectContaining({ code: 'PartitionKeyRangeGone' }));
    expect(() => run(begun, begin('0'))).toThrow(expect.objectContaining({ code: 'Conflict' }));
    const cut = (at: string) => () => run(state, { kind: 'beginSplit', containerRid: rid, rangeId: '0', at });
    for (const at of ['', 'FF', '3f', 'x'])
      expect(cut(at)).toThrow(expect.objectContaining({ code: 'BadRequest' }));
    expect(() => run(state, finish('0'))).toThrow(expect.objectContaining({ code: 'NotFound' }));
    expect(() => run(begun, finish('0'), report('0', 1))).toThrow(
      expect.objectContaining({ code: 'NotFound' }),
    );
  });
});
