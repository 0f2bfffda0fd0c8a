import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { recordLocalCluster } from '../../test/fixtures/interface/deployments.ts';
import { missingNames } from '../../test/fixtures/interface/recorder.ts';
import { record, releasedRecords } from '../../test/fixtures/recorded-interface.ts';

test('orrery cluster up prints every field that a release printed', async () => {
  const { names, failures } = await record(
    fileURLToPath(new URL('../..', import.meta.url)),
    recordLocalCluster,
  );
  expect(failures).toEqual([]);
  for (const [file, text] of releasedRecords('cluster.json'))
    expect(missingNames(JSON.parse(text), names), file).toEqual([]);
});
