/** Log entries of cluster version 2, which an absent region or a backup may still bring. */
import { readFileSync } from 'node:fs';
import { brotliDecompressSync } from 'node:zlib';
import { expect, test } from 'vitest';
import { openMongoWorkspace } from '../../../src/api/mongo/update/index.ts';
import { ReplayRegion, ReplayWorld } from '../../kit/replay-world.ts';

const archive = readFileSync(new URL('../../fixtures/446eea08-version2-updates.json.br', import.meta.url));
const HISTORIES = JSON.parse(brotliDecompressSync(archive).toString()).map(({ entries, text }) => ({
  entries: entries.map((entry) => Buffer.from(entry, 'latin1')),
  text,
}));

/** Two regions whose origins no recorded entry has. */
function readers() {
  const world = new ReplayWorld(0, { mongo: openMongoWorkspace });
  world.regions.push(new ReplayRegion(world, 8), new ReplayRegion(world, 9));
  return world;
}

test('they merge to the recorded item, in two orders and across collection', () => {
  expect(HISTORIES.length).toBeGreaterThan(100);
  for (const { entries, text } of HISTORIES) {
    const world = readers();
    const [reader] = world.regions;
    reader.receive(entries);
    expect([reader.text, reader.uncollectedText()]).toEqual([text, text]);
    world.heal();
    expect(world.regions.map((region) => region.text)).toEqual([text, text]);
  }
});

test('they merge alike in every region with a concurrent update of this version', () => {
  for (const { entries } of HISTORIES) {
    const world = readers();
    const [early, late] = world.regions;
    early.receive(entries.slice(0, Math.ceil(entries.length / 2)));
    early.patch([{ op: 'incr', path: '/n', value: 1_000 }]);
    late.receive(entries);
    world.heal();
    expect([early.text, late.text]).toEqual([late.uncollectedText(), early.uncollectedText()]);
    expect(early.text).toBe(late.text);
  }
});
