import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { recordInterface } from '../fixtures/recorded-interface.ts';
import { ownServers } from './kit/own-servers.ts';

const own = ownServers();

test('the routes, flags, commands, ready line and metrics of every release still exist', async () => {
  const current = await recordInterface(own.data);
  for (const commit of ['3a69bcc', 'f91c152', 'e3676b7d']) {
    const fixture = new URL(`../fixtures/${commit}-interface.json`, import.meta.url);
    const released: Record<string, string[]> = JSON.parse(readFileSync(fixture, 'utf8'));
    for (const [subject, names] of Object.entries(released)) {
      const missing = names.filter((name) => !current[subject]?.includes(name));
      expect.soft(missing, `${commit}: ${subject}`).toEqual([]);
    }
  }
});
