import { expect, test } from 'vitest';
import { createInProcessRunner } from './in-process-runner.ts';
import { SCRIPT_LIMITS } from './script-run.ts';

/** The charge of a procedure on a machine whose clock advances by `tickMs` at each reading. */
async function chargeOf(body, tickMs) {
  let [nowMs, charge] = [0, 0];
  const monotonicMs = () => {
    nowMs += tickMs;
    return nowMs;
  };
  const onWork = (units) => {
    charge += units;
  };
  const runner = createInProcessRunner({ nowMs: () => 0, random: () => 0, monotonicMs });
  const run = {
    kind: 'procedure',
    source: `function(){${body}}`,
    arguments: [],
    limits: SCRIPT_LIMITS,
    onWork,
  };
  const { kind } = await runner.run(run, async () => []);
  return [kind, Math.floor(charge)];
}

test.each([0, 15])('equal work has an equal charge, at %i ms for each interrupt', async (tickMs) => {
  expect(await chargeOf('', tickMs)).toEqual(['done', 0]);
  expect(await chargeOf('var s=0;for(var i=0;i<1e6;i++)s+=i;', tickMs)).toEqual(['done', 6]);
});

test.each([50, 200])(
  'an endless script pays for its time limit, at %i ms for each interrupt',
  async (tickMs) => {
    expect(await chargeOf('for(;;);', tickMs)).toEqual(['failed', 200]);
  },
);
