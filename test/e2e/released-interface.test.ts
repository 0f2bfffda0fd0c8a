import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { recordInterface } from '../fixtures/recorded-interface.ts';
import { ownServers } from './kit/own-servers.ts';

const FIXTURE = new URL('../fixtures/3a69bcc-interface.json', import.meta.url);
const own = ownServers();

test('the routes, flags, commands, ready line and metrics of 3a69bcc still exist', async () => {
  const released: Record<string, string[]> = JSON.parse(readFileSync(FIXTURE, 'utf8'));
  const current = await recordInterface(own.data);
  for (const [subject, names] of Object.entries(released)) {
    const missing = names.filter((name) => !current[subject]?.includes(name));
    expect.soft(missing, subject).toEqual([]);
  }
});
