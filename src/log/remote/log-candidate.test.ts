import { expect, onTestFinished, test } from 'vitest';
import { createNodeRuntime } from '../../runtime/index.ts';
import { KnownPositions } from './known-positions.ts';
import { LogCandidate } from './log-candidate.ts';
import { newStreamHead } from './log-engine.ts';

/** A candidate for a stream without entries, whose head the test may change. */
function campaign(runtime = createNodeRuntime()) {
  const engine = {
    head: newStreamHead('stream'),
    peek: async () => engine.head,
    snapshot: async () => ({ head: engine.head, extents: [] }),
    async swap(_expected, next) {
      engine.head = next;
      return true;
    },
  };
  const options = { runtime, engine, owner: 'a', leaseMs: 3_600_000, silenceMs: 0 };
  return { engine, candidate: new LogCandidate(options) };
}

test('a leader cannot campaign during its own term', async () => {
  const { candidate } = campaign();
  const log = await candidate.poll();
  onTestFinished(() => log.close());
  await expect(candidate.poll()).rejects.toThrow('a leader ends its term before it campaigns again');
});

test('a stream whose term went back is not claimed, however much it has grown', async () => {
  const { engine, candidate } = campaign();
  for (const term of [1, 2]) {
    await (await candidate.poll()).close();
    expect(engine.head.term).toBe(term);
  }
  engine.head = { ...engine.head, term: 1, seq: 1_000 };
  await expect(candidate.poll()).rejects.toThrow('has lost acknowledged commits');
});

test('a claim under which another node has written is not used', async () => {
  const { engine, candidate } = campaign();
  engine.snapshot = async () => ({ head: { ...engine.head, seq: engine.head.seq + 1 }, extents: [] });
  await expect(candidate.poll()).rejects.toThrow('only the claimant writes under its claim');
});

/** A witness that hears of `others` when it asks. */
function hearing(others) {
  const known = new KnownPositions();
  return { known, consult: async ({ identity }) => known.learn(others.of(identity)) };
}

test('a candidate does not claim a stream that lacks a commit of which another node knows', async () => {
  const { engine, candidate } = campaign();
  const others = new KnownPositions();
  const whole = { ...engine.head, term: 1, seq: 9, claim: 'c' };
  others.noteAcknowledged(whole);
  engine.head = { ...whole, seq: 8 };
  const witness = hearing(others);
  expect(await candidate.poll(undefined, witness)).toBeUndefined();
  await expect(candidate.poll(undefined, witness)).rejects.toThrow('up to number 9 of term 1');
  engine.head = whole;
  await (await candidate.poll(undefined, witness)).close();
  expect(engine.head.term).toBe(2);
});

test('a leader that was paused past its lease does not go on in a stream that has lost the next term', async () => {
  let nowMs = 0;
  const runtime = Object.assign(createNodeRuntime(), { monotonicMs: () => nowMs });
  const { engine, candidate } = campaign(runtime);
  const others = new KnownPositions();
  const log = await candidate.poll(undefined, hearing(others));
  const { head } = engine;
  others.noteAcknowledged({ ...head, term: head.term + 1, seq: head.seq + 1, claim: 'lost' });
  nowMs += 3_600_000;
  await expect(log.append(1, 0, [Buffer.from('x')])).rejects.toThrow('lost its log');
  await log.close();
  expect(engine.head).toBe(head);
});
