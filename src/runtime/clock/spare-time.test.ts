import { expect, test } from 'vitest';
import { SpareTime } from './spare-time.ts';

/** A manually driven event loop. Its trace has a letter for each piece of work, and a word for each turn. */
class Loop {
  readonly spareTime = new SpareTime({ monotonicMs: () => this.#ms, soon: (task) => this.#due.push(task) });
  #ms = 1;
  #due: (() => void)[] = [];
  #story = '';

  async job(name: string, pieces: number, msOfPiece: number, claim?: () => number): Promise<void> {
    const turn = this.spareTime.begin(claim);
    for (let piece = 0; piece < pieces; piece++) {
      await turn();
      this.#story += name;
      this.#ms += msOfPiece;
    }
  }

  /**
   * Runs until no job is left. Requests take `requestsMs` of each turn, and a turn without work shows as a
   * dot.
   */
  async run(requestsMs: number): Promise<string[]> {
    const words: string[] = [];
    while (this.#due.length > 0) {
      this.#ms += requestsMs;
      for (const task of this.#due.splice(0)) task();
      await new Promise((resolve) => setImmediate(resolve));
      words.push(this.#story || '.');
      this.#story = '';
    }
    return words;
  }
}

test('an idle loop is used in every turn, for a short slice', async () => {
  const loop = new Loop();
  void loop.job('a', 7, 0.08);
  expect(await loop.run(0.01)).toEqual(['aaa', 'aaa', 'a']);
});

test('if the clock stands still, a slice is one piece of work', async () => {
  const loop = new Loop();
  void loop.job('a', 3, 0);
  expect(await loop.run(0)).toEqual(['a', 'a', 'a']);
});

test('a job that claims no share runs rarely in a busy loop, but still ends', async () => {
  const loop = new Loop();
  void loop.job('a', 2, 0.25);
  expect((await loop.run(0.9)).join('')).toBe('....a....a');
});

test('a claimed share is granted, also to the job ahead, in slices of at most 2 ms', async () => {
  const loop = new Loop();
  void loop.job('a', 6, 0.25);
  void loop.job('b', 3, 0.25, () => 0.75);
  expect(await loop.run(1)).toEqual(['aaa', 'aaa', 'bbb']);
  void loop.job('c', 6, 0.5, () => 100);
  expect(await loop.run(1)).toEqual(['cccc', 'cc']);
});

test('jobs end one after the other, and a long one lets those behind it pass', async () => {
  const loop = new Loop();
  void loop.job('a', 400, 0.25);
  void loop.job('b', 3, 0.25);
  void loop.job('c', 2, 0.25);
  expect((await loop.run(0)).join('').replaceAll('.', '')).toMatch(/^a{300,340}bbbcca+$/);
});
