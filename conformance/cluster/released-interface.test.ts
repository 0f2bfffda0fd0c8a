import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { unannouncedBreaks } from '../../test/fixtures/interface/breaks.ts';
import { recordLocalCluster } from '../../test/fixtures/interface/deployments.ts';
import { record, releasedRecord } from '../../test/fixtures/recorded-interface.ts';

test('orrery cluster up prints every field of the release, unless the changelog names it', async () => {
  const { names, failures } = await record(
    fileURLToPath(new URL('../..', import.meta.url)),
    recordLocalCluster,
  );
  expect(failures).toEqual([]);
  expect(unannouncedBreaks(JSON.parse(releasedRecord('cluster.json')), names)).toEqual([]);
});
