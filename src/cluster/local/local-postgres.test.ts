import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { PATRONI_SETTINGS, WAL_SEGMENT_MB, WAL_SENDER_TIMEOUT } from './local-postgres.ts';

test('the shipped Patroni configuration has the settings that the cluster suite tests', () => {
  const shipped = readFileSync(new URL('../../../deploy/patroni.yml', import.meta.url), 'utf8');
  for (const [name, value] of Object.entries(PATRONI_SETTINGS))
    expect(shipped).toContain(`\n    ${name}: ${value}\n`);
  expect(shipped).toContain(`- wal-segsize: "${WAL_SEGMENT_MB}"\n`);
  expect(shipped).toContain(` wal_sender_timeout: ${WAL_SENDER_TIMEOUT}\n`);
});
