import { deserialize, serialize } from 'node:v8';
import { expect, test, vi } from 'vitest';
import { createNodeRuntime } from '../node-runtime.ts';
import { VALUE_CALLS } from './call-encodings.ts';
import { answerCalls, Caller, NoResponseError, UnsendableError } from './calls.ts';
import { createLocalNetwork } from './local-network.ts';
import type { Channel } from './network.ts';

const runtime = createNodeRuntime();
const callerOn = (channel, more = {}) => new Caller({ runtime, channel, encoding: VALUE_CALLS, ...more });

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
  const caller = callerOn(near);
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
  ['a later version of the encoding', Buffer.from([0xfe, 2, 1])],
])('%s ends the channel, and nothing else, at either end', async (_, frame) => {
  const [near, far] = await ends();
  const warn = vi.fn();
  const closed = new Promise((onClosed) => answerCalls(far, async () => 'never', { onClosed, warn }));
  near.send(frame);
  await closed;
  expect(warn).toHaveBeenCalledWith(expect.stringContaining('cannot be read'));

  const [asking, silent] = await ends();
  silent.onFrame(() => silent.send(frame));
  const call = callerOn(asking).call('question', 10_000);
  await expect(call).rejects.toBeInstanceOf(NoResponseError);
});

test('closing fails the calls that wait, and those that come later, at once', async () => {
  const [near, far] = await ends();
  answerCalls(far, () => new Promise(() => undefined));
  const caller = callerOn(near, { runtime: { after: () => () => undefined } });
  const failures: unknown[] = [];
  const call = () => void caller.call('question', 1_000).catch((error) => failures.push(error));
  call();
  caller.close();
  call();
  await expect.poll(() => failures).toEqual([expect.any(NoResponseError), expect.any(NoResponseError)]);
  expect(failures).toMatchObject([
    { message: 'the channel is closed' },
    { message: 'the channel is closed' },
  ]);
});

test('a batching caller sends one frame a turn, and fails only the calls that cannot be sent', async () => {
  const [near, far] = await ends();
  const sent = [near, far].map((channel) => vi.spyOn(channel, 'send'));
  answerCalls(far, async (question) => (question === 0 ? Symbol('no clone') : question + 1), {
    batching: runtime,
  });
  const caller = callerOn(near, { batching: runtime });
  const call = (question) => caller.call(question, 600_000).catch((error) => error);
  expect(await Promise.all([1, 2, 3].map(call))).toEqual([2, 3, 4]);
  expect(sent.map(({ mock }) => mock.calls.length)).toEqual([1, 1]);
  const unsendable = expect.any(UnsendableError);
  expect(await Promise.all([1, Symbol('no clone'), 0, 2].map(call))).toEqual([2, unsendable, unsendable, 3]);
});

test('a caller that does not batch gets single answers, which older releases read', async () => {
  const [near, far] = await ends();
  answerCalls(far, async (question) => question, { batching: runtime });
  const answer = new Promise((resolve) => near.onFrame((frame) => resolve(deserialize(frame))));
  near.send(serialize({ id: 1, question: 'echo' }));
  expect(await answer).toEqual({ id: 1, answer: 'echo' });
});

test('an answer that the channel refuses fails the call, and not the process that answers', async () => {
  const [near, far] = await ends();
  far.send = () => {
    throw new Error('frames are at most 64 MiB');
  };
  const closed = new Promise((resolve) => answerCalls(far, async () => 'too long', { onClosed: resolve }));
  const call = callerOn(near).call('question', 600_000);
  await expect(call).rejects.toBeInstanceOf(NoResponseError);
  await closed;
});
