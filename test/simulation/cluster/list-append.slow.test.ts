// ORRERY_LIST_SEEDS=1-50 plays more worlds; ORRERY_SIM_LOG=1 prints what the nodes log.
import { expect, test } from 'vitest';
import { FAULTS } from './cluster-nemesis.ts';
import { playLists } from './list-append.ts';

const [FIRST, LAST = FIRST] = (process.env.ORRERY_LIST_SEEDS ?? '1-2').split('-').map(Number);
const SEEDS = Array.from({ length: LAST - FIRST + 1 }, (_, at) => FIRST + at);
const LEVELS = ['Strong', 'Session', 'Strong', 'BoundedStaleness'];
/** Below Strong, these lose acknowledged writes by design. */
const FORCED = ['forcedFailover', 'shardFailover'];
const KINDS = [...Object.keys(FAULTS), 'crash', 'loseHolders', 'move', 'plannedFailover', 'shardFailover'];

test.each(SEEDS)(
  'transactions across shards keep snapshot isolation under faults (seed %i)',
  async (seed) => {
    const level = LEVELS[seed % LEVELS.length];
    const faults = KINDS.filter((kind) => level === 'Strong' || !FORCED.includes(kind));
    const { anomalies, ...counts } = await playLists(seed, level, faults);
    if (process.env.ORRERY_LIST_SEEDS) console.log(seed, level, JSON.stringify(counts));
    expect(anomalies.slice(0, 5)).toEqual([]);
    expect(counts.spanningCommits).toBeGreaterThan(0);
    expect(counts.remoteReads).toBeGreaterThan(0);
  },
);
