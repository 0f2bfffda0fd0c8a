import { expect, onTestFinished, test } from 'vitest';
import { createNodeRuntime } from '../../runtime/index.ts';
import { LogCandidate } from './log-candidate.ts';
import { newStreamHead } from './log-engine.ts';

/** A candidate for a stream without entries, whose head the test may change. */
function campaign() {
  const engine = {
    head: newStreamHead('stream'),
    peek: async () => engine.head,
    snapshot: async () => ({ head: engine.head, extents: [] }),
    async swap(_expected, next) {
      engine.head = next;
      return true;
    },
  };
  const options = { runtime: createNodeRuntime(), engine, owner: 'a', leaseMs: 3_600_000, silenceMs: 0 };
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
