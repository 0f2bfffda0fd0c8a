import { expect, test } from 'vitest';
import { normalizeContainer } from '../../resource/index.ts';
import { AccountView } from '../account-view.ts';
import { applyCommand } from '../commands/apply-command.ts';
import { initialAccountState } from '../initial-state.ts';
import { balancingMove } from './balance.ts';
import { shardOf } from './shard-state.ts';
import { Weights } from './weights.ts';

const MIB = 1 << 20;

/** Balances containers of one range over the shards until no move is left. Returns each container's shards. */
function balance(shards: number, weights: { rate?: number; bytes?: number }[]): number[][] {
  const consistency = { level: 'Session', stalenessOperations: 100, stalenessSeconds: 5 };
  let state = initialAccountState({ id: 'a', tokenSecret: 's', regions: ['A'], consistency });
  const apply = (command) => {
    const outcome = applyCommand(state, { timeMs: 0, ...command });
    state = outcome.state;
    return outcome.result;
  };
  apply({ kind: 'addShards', count: shards });
  const databaseRid = apply({ kind: 'createDatabase', id: 'd' }).rid;
  const rids = weights.map((_, id) => {
    const definition = normalizeContainer({ id: `${id}`, partitionKey: { paths: ['/id'] } });
    return apply({ kind: 'createContainer', databaseRid, definition }).rid;
  });
  const paths = rids.map((rid) => [shardOf(state.containers[rid], state.containers[rid].partitions[0])]);
  for (let moves = 0; ; moves++) {
    expect(moves, 'balancing ends').toBeLessThan(3 * weights.length);
    const view = new AccountView(state);
    const now = new Weights(view, (rid) => ({
      rate: 0,
      spreadRate: 0,
      bytes: 0,
      ...weights[rids.indexOf(rid)],
    }));
    const move =
      now.move(
        () => true,
        () => true,
      ) ?? balancingMove(view, undefined, (one) => !now.upsets(one));
    if (move === undefined) return paths;
    const copy = apply(move).copy.number;
    for (const step of ['copying', 'sealing', 'draining'])
      apply({ kind: 'reportMove', copy, step, origin: state.regions[0].origin });
    paths[rids.indexOf(move.containerRid)].push(move.to);
  }
}

test.each([{ rate: 400 }, { bytes: 50 * MIB }])(
  'two containers of %j part, and an idle one makes room',
  (heavy) => {
    const [first, second, third, fourth] = balance(2, [heavy, {}, heavy, {}]);
    expect(first.at(-1)).not.toBe(third.at(-1));
    expect(second.at(-1)).not.toBe(fourth.at(-1));
  },
);

test('nothing moves for a light load, for one heavy range, or for size against load', () => {
  const hot = { rate: 5_000, bytes: 500 * MIB };
  for (const weights of [
    [{ rate: 200 }, {}, { rate: 200 }, {}],
    [hot, {}, {}, {}],
    [hot, { rate: 10_000 }, hot, {}],
  ])
    expect(balance(2, weights).flat()).toEqual([0, 1, 0, 1]);
});

test('balancing ends for any steady weights', () => {
  let seed = 1;
  const draw = () => {
    seed = (seed * 48_271) % 2_147_483_647;
    return (seed / 2_147_483_647) ** 4;
  };
  for (let round = 0; round < 30; round++) {
    const weights = Array.from({ length: 12 }, () => ({ rate: 5_000 * draw(), bytes: 900 * MIB * draw() }));
    for (const path of balance(2 + (round % 3), weights)) expect(path.length).toBeLessThan(5);
  }
});
