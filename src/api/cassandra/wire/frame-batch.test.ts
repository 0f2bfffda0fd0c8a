import { expect, test } from 'vitest';
import { FrameBatch } from './frame-batch.ts';

function open(hasRoom = true) {
  const state = { writes: [], drain: undefined };
  const connection = {
    write: (data) => state.writes.push(data.toString()) && hasRoom,
    drained: () => new Promise((resolve) => Object.assign(state, { drain: resolve })),
  };
  const batch = new FrameBatch(connection);
  return { state, add: (text) => batch.add(Buffer.from(text)) };
}

test('short frames that are ready together take one write, and all keep their order', async () => {
  const { state, add } = open();
  const long = 'x'.repeat(40_000);
  await Promise.all(['a', 'b', long, 'c', 'd'].map(add));
  await add('e');
  expect(state.writes).toEqual(['ab', long, 'cd', 'e']);
});

test('a frame is not done until a full connection has drained', async () => {
  const { state, add } = open(false);
  const written = add('a').then(() => 'written');
  await expect.poll(() => state.drain).toBeDefined();
  expect(await Promise.race([written, 'waiting'])).toBe('waiting');
  state.drain();
  expect(await written).toBe('written');
});
