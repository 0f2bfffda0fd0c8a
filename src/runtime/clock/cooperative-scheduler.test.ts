import { describe, expect, test } from 'vitest';
import { CooperativeScheduler } from './cooperative-scheduler.ts';
import { SliceQueue } from './slice-queue.ts';

const settle = () => new Promise((resolve) => setImmediate(resolve));

/** A manually driven event loop. Its trace has a letter for each piece of work, and a word for each turn. */
class Loop {
  ms = 1;
  hasQueuedWork = false;
  #due: (() => void)[] = [];
  #trace = '';
  #clock = { monotonicMs: () => this.ms, soon: (task: () => void) => void this.#due.push(task) };
  #runtime = { ...this.#clock, slices: new SliceQueue(this.#clock, () => this.hasQueuedWork) };

  scheduler() {
    return new CooperativeScheduler(this.#runtime);
  }

  async work(turn: () => Promise<void>, name: string, pieces: number, msOfPiece: number) {
    for (let piece = 0; piece < pieces; piece++) {
      await turn();
      this.#trace += name;
      this.ms += msOfPiece;
    }
  }

  task(name: string, pieces: number, msOfPiece: number, scheduler = this.scheduler()) {
    return this.work(scheduler.begin(), name, pieces, msOfPiece);
  }

  job(name: string, pieces: number, msOfPiece: number, claim = 0) {
    const turn = this.scheduler().beginInBackground(() => claim);
    return this.work(turn, name, pieces, msOfPiece);
  }

  /** Runs until nothing waits. The first word is the work before the first turn; no work shows as a dot. */
  async run(requestsMs: number | ((turn: number) => number) = 0): Promise<string[]> {
    await settle();
    for (const words: string[] = []; ;) {
      words.push(this.#trace || '.');
      this.#trace = '';
      if (this.#due.length === 0) return words;
      this.ms += typeof requestsMs === 'number' ? requestsMs : requestsMs(words.length);
      for (const task of this.#due.splice(0)) {
        task();
        await settle();
      }
    }
  }
}

const count = (words: string[], name: string) => words.join('').split(name).length - 1;

describe('a foreground task', () => {
  test('yields when a short slice is over', async () => {
    const loop = new Loop();
    void loop.task('a', 9, 0.125);
    expect(await loop.run()).toEqual(['aaaa', 'aa', 'aa', 'a']);
  });

  test('yields after a fixed number of pieces if the clock stands still', async () => {
    const loop = new Loop();
    void loop.task('a', 40, 0);
    expect((await loop.run()).map(({ length }) => length)).toEqual([15, 16, 9]);
  });

  test('gets no longer slices after one long pause', async () => {
    const loop = new Loop();
    void loop.task('a', 7, 0.25);
    expect(await loop.run((turn) => (turn === 2 ? 50 : 0))).toEqual(['aa', 'a', 'a', 'a', 'a', 'a']);
  });

  test('gets longer slices while nothing else wants the loop', async () => {
    const loop = new Loop();
    void loop.task('a', 50, 0.25);
    const words = await loop.run((turn) => (turn === 36 ? 0.125 : 0));
    expect(words.slice(31, 38)).toEqual(['a', 'a', 'aaa', 'aaa', 'aaa', 'a', 'a']);
  });

  test('gets slices that grow with the time that requests take', async () => {
    const loop = new Loop();
    void loop.task('a', 800, 0.5);
    expect((await loop.run(10)).slice(-5, -1).map(({ length }) => length)).toEqual([8, 8, 8, 8]);
  });

  test.each([
    [1, 1],
    [6, 3],
  ])('among %d of its scheduler, gets %d pieces of a turn beside light requests', async (tasks, pieces) => {
    const loop = new Loop();
    const scans = loop.scheduler();
    for (let task = 0; task < tasks; task++) void loop.task('a', 100, 0.25, scans);
    expect((await loop.run(1.8))[50]).toHaveLength(pieces);
  });

  test('lets queued work go first, until its claim is due', async () => {
    const loop = new Loop();
    loop.hasQueuedWork = true;
    void loop.task('a', 4, 0.25);
    expect((await loop.run(0.125)).join('')).toBe('aa...a...a');
  });

  test('gains no time by beginning other tasks', async () => {
    const loop = new Loop();
    const turn = loop.scheduler().begin();
    const pages = async () => {
      await loop.work(turn, 'a', 5, 0.125);
      for (let page = 0; page < 6; page++) await loop.task('p', 1, 0.125);
    };
    void pages();
    expect(await loop.run()).toEqual(['aaaa', 'ap', 'pp', 'pp', 'p']);
  });

  test('takes turns with the tasks of other schedulers, one slice in each turn', async () => {
    const loop = new Loop();
    const scans = loop.scheduler();
    for (const name of 'ab') void loop.task(name, 3, 1, scans);
    void loop.task('r', 3, 1);
    expect(await loop.run()).toEqual(['abr', 'a', 'r', 'b', 'r', 'a', 'b']);
  });
});

describe('a background job', () => {
  test('uses each turn of an idle loop, for a short slice', async () => {
    const loop = new Loop();
    void loop.job('a', 7, 0.1);
    expect(await loop.run(0.01)).toEqual(['.', 'aaa', 'aaa', 'a']);
  });

  test('yields after a fixed number of pieces if the clock stands still', async () => {
    const loop = new Loop();
    void loop.job('a', 9, 0);
    expect(await loop.run()).toEqual(['.', 'aaaa', 'aaaa', 'a']);
  });

  test('that claims no share runs rarely in a busy loop, but still ends', async () => {
    const loop = new Loop();
    void loop.job('a', 2, 0.25);
    expect((await loop.run(0.7)).join('')).toMatch(/^\.{8}a\.{6,7}a$/);
  });

  test('gets the share that it or a job behind it claims, in slices of at most 1 ms', async () => {
    const loop = new Loop();
    void loop.job('a', 400, 0.25);
    void loop.job('b', 1, 0.25, 2);
    const words = await loop.run(2);
    expect(Math.max(...words.map(({ length }) => length))).toBe(4);
  });

  test.each([
    [0, 0.05],
    [0.25, 0.25],
    [2, 2],
  ])(
    'with the claim %d gets %d slices for each of a scan, and never in the same turn',
    async (claim, ratio) => {
      const loop = new Loop();
      void loop.task('s', 200, 0.25);
      void loop.job('j', 200, 0.25, claim);
      const words = (await loop.run()).slice(1, 190);
      expect(words.filter(({ length }) => length > 1)).toEqual([]);
      expect(count(words, 'j') / count(words, 's') / ratio).toBeCloseTo(1, 0);
    },
  );

  test('does not starve a scan under load, nor a scan it', async () => {
    const loop = new Loop();
    void loop.task('s', 2_000, 0.25);
    void loop.job('j', 2_000, 0.25, 0.5);
    const word = (await loop.run(4.5))[60];
    expect([count([word], 's'), count([word], 'j')]).toEqual([5, 4]);
  });

  test('ends before the next begins, but a long one lets those behind it pass', async () => {
    const loop = new Loop();
    void loop.job('a', 400, 0.25);
    void loop.job('b', 3, 0.25);
    void loop.job('c', 2, 0.25);
    expect((await loop.run()).join('')).toMatch(/^\.a{256,258}bbbcca+$/);
  });
});
