import { expect, test } from 'vitest';
import { playTickets } from './ticket-story.ts';

const [first, last = first] = (process.env.ORRERY_TAKEOVER_SEEDS ?? '1-6').split('-').map(Number);

test.each(Array.from({ length: last - first + 1 }, (_, at) => first + at))(
  'a takeover cancels no acknowledged write and no local one, and no ticket is drawn twice, seed %i',
  async (seed) => {
    expect(await playTickets(seed)).toEqual([]);
  },
);
