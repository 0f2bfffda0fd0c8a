import { expect, test } from 'vitest';
import { createMemoryLog } from '../../log/index.ts';
import { createNodeRuntime } from '../../runtime/index.ts';
import { LoggedAudit } from './logged-audit.ts';
import { LoggedDocuments } from './logged-documents.ts';
import { openLoggedStore } from './logged-store.ts';
import { DOCUMENTS_PARTITION } from './partitions.ts';

const newLog = () => createMemoryLog({ runtime: createNodeRuntime() });

test('documents reopen with their last values from a log that stays short', async () => {
  const log = newLog();
  const folder = (await LoggedDocuments.open(log)).folder('one');
  for (const name of ['old', 'removed']) await folder.write(name, { name });
  await folder.remove('removed');
  for (let count = 1; count <= 300; count++) await folder.write('busy', count);
  expect(log.tail(DOCUMENTS_PARTITION) - log.head(DOCUMENTS_PARTITION)).toBeLessThan(40);
  const reopened = await LoggedDocuments.open(log);
  const again = reopened.folder('one');
  expect(await again.list()).toEqual(['busy', 'old']);
  expect([await again.read('busy'), await again.read('old')]).toEqual([300, { name: 'old' }]);
  expect(await reopened.folder('other').list()).toEqual([]);
});

test.each([
  [100, 1],
  [2, 7],
])('with %i pages kept, the audit log lists each entry from number %i once', async (pagesMax, first) => {
  const log = newLog();
  // Three entries fill a page, and each is written by another coordinator.
  const open = () => new LoggedAudit(log, { pageBytes: 20, pagesMax });
  for (let n = 1; n <= 13; n++) await open().append({ n });
  const found = [];
  for (let before = Number.POSITIVE_INFINITY; before !== undefined;) {
    const page = await open().page(before);
    found.push(...page.value.map(({ n }) => n));
    before = page.before;
  }
  expect(found).toEqual(Array.from({ length: 14 - first }, (_, index) => 13 - index));
});

test("the alert rules on a former coordinator's disk move into the log, and replace none", async () => {
  const log = newLog();
  for (const rules of ['first', 'second']) {
    const local = (await LoggedDocuments.open(newLog())).folder('disk');
    await local.write('alerts', rules);
    expect(await (await openLoggedStore(log, local)).monitor.read('alerts')).toBe('first');
    expect(await local.list()).toEqual(rules === 'first' ? [] : ['alerts']);
  }
});
