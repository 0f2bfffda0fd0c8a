import { serialize } from 'node:v8';
import { expect, test } from 'vitest';
import { createNodeRuntime } from '../node-runtime.ts';
import { CallLink } from './call-link.ts';
import { answerCalls, Caller, NoResponseError } from './calls.ts';
import { createLocalNetwork } from './local-network.ts';
import type { Channel } from './network.ts';

const runtime = createNodeRuntime();

/** Both ends of a channel. */
async function ends(): Promise<[Channel, Channel]> {
  const network = createLocalNetwork(runtime);
  const accepted = new Promise<Channel>((resolve) => void network.listen('B', resolve));
  return [await network.connect('B'), await accepted];
}

test('answers may overtake each other', async () => {
  const [near, far] = await ends();
  const waiting: (() => void)[] = [];
  answerCalls(far, (question) => new Promise((resolve) => waiting.push(() => resolve(`${question}!`))));
  const caller = new Caller(runtime, near, () => undefined);
  const [first, second] = [caller.call('first', 1_000), caller.call('second', 1_000)];
  await expect.poll(() => waiting.length).toBe(2);
  waiting[1]?.();
  expect(await second).toBe('second!');
  waiting[0]?.();
  expect(await first).toBe('first!');
});

test.each([
  ['garbage', Buffer.from('garbage')],
  ['a number', serialize(7)],
  ['an id that is no number', serialize({ id: 'as long as a frame may be' })],
  ['nothing', Buffer.alloc(0)],
])('%s ends the channel, and nothing else, at either end', async (_, frame) => {
  const [near, far] = await ends();
  let isClosed = false;
  answerCalls(
    far,
    async () => 'never',
    () => {
      isClosed = true;
    },
  );
  near.send(frame);
  await expect.poll(() => isClosed).toBe(true);

  const [asking, silent] = await ends();
  silent.onFrame(() => silent.send(frame));
  const call = new Caller(runtime, asking, () => undefined).call('question', 10_000);
  await expect(call).rejects.toBeInstanceOf(NoResponseError);
});

test('closing fails the calls that wait, and those that come later, at once', async () => {
  const [near, far] = await ends();
  answerCalls(far, () => new Promise(() => undefined));
  const caller = new Caller({ ...runtime, after: () => () => undefined }, near, () => undefined);
  const failures: unknown[] = [];
  const call = () => void caller.call('question', 1_000).catch((error) => failures.push(error));
  call();
  caller.close();
  call();
  await expect.poll(() => failures).toEqual([expect.any(NoResponseError), expect.any(NoResponseError)]);
});

test('a link calls both ways, and fails only the calls that it cannot deliver', async () => {
  const channels = await ends();
  const serve = (question) =>
    question === 'wait' ? new Promise(() => undefined) : Promise.resolve(question + 1);
  const [near, far] = channels.map((channel) => new CallLink({ runtime, channel, serve, noAnswer: 'none' }));
  const waiting = near.call('wait');
  expect(await Promise.all([near.call(1), near.call(Symbol('no clone')), far.call(2)])).toEqual([
    2,
    'none',
    3,
  ]);
  channels[1].close();
  expect([await waiting, await near.call(1)]).toEqual(['none', 'none']);
});

test('an answer that the channel refuses fails the call, and not the process that answers', async () => {
  const [near, far] = await ends();
  far.send = () => {
    throw new Error('frames are at most 64 MiB');
  };
  const closed = new Promise((resolve) => answerCalls(far, async () => 'too long', resolve));
  const call = new Caller(runtime, near, () => undefined).call('question', 600_000);
  await expect(call).rejects.toBeInstanceOf(NoResponseError);
  await closed;
});
