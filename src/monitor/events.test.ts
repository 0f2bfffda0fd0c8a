import { expect, test } from 'vitest';
import { Events } from './events.ts';

const STATE = { regions: [{ name: 'A' }, { name: 'B' }] };
const open = () => new Events({ nowMs: () => 0 });
const messagesOf = (events) => events.list.map(({ message }) => message).toReversed();
const both = (isConnected) => [
  { region: 'A', peers: [{ region: 'B', isConnected }] },
  { region: 'B', peers: [{ region: 'A', isConnected: true }] },
];

test.each([
  [true, []],
  [false, ['The link between A and B is down.']],
])('the link to a region that has just started has until the next check: %s', (connects, later) => {
  const events = open();
  for (const readings of [both(true), both(false).slice(0, 1), both(false), both(connects)])
    events.noteHealth(STATE, readings);
  expect(messagesOf(events)).toEqual(['B does not answer.', 'B answers again.', ...later]);
});

test('an outage is recorded once and closed once, across restarts', async () => {
  let saved = [];
  const files = {
    list: async () => ['events'],
    read: async () => saved,
    write: async (_name, events) => (saved = events),
  };
  for (const isConnected of [false, false, true, true]) {
    const events = open();
    await events.load(files);
    events.noteHealth(STATE, both(isConnected));
    await events.save(files);
  }
  expect(messagesOf({ list: saved })).toEqual([
    'The link between A and B is down.',
    'The link between A and B is back.',
  ]);
});
