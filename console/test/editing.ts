/** A server, its official clients and a page, for a test file about edits. */
import { afterAll, afterEach, expect } from 'vitest';
import { typedClients } from '../../conformance/harness/typed-clients.ts';
import { start } from '../../dist/cli/library.js';
import { actionsOn } from './actions.ts';
import { launchBrowser, openPage, screenshot } from './browser.ts';

export const CREATE_KEYSPACE =
  "CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}";

export async function startEditing(options = {}) {
  const problems: string[] = [];
  const [browser, server] = await Promise.all([launchBrowser(), start({ regions: ['West US'], ...options })]);
  const page = await openPage(browser, problems);
  const clients = typedClients(server);
  const actions = actionsOn(() => page);
  page.on('dialog', (question) => question.accept());
  afterEach(async ({ task }) => {
    if (task.result?.state === 'fail') await screenshot(page, `failed-${task.name.replace(/\W+/g, '-')}`);
    expect(problems.splice(0)).toEqual([]);
  });
  afterAll(async () => {
    await Promise.all([clients.close(), browser.close()]);
    await server.stop();
  });

  async function visit(params, name = 'data') {
    await page.goto('about:blank');
    await page.goto(`${server.management}#/${name}?${new URLSearchParams(params)}`);
  }

  async function open(params, id) {
    await visit(params);
    await page.getByRole('link', { name: id, exact: true }).first().click();
    await actions.see('Reload');
  }

  /** Saves the editor's text. Gives the error that the page then shows, if any. */
  async function save(): Promise<string | undefined> {
    await actions.click('Save in West US');
    await page.locator('[aria-busy=true], .tasks .progress').first().waitFor({ state: 'detached' });
    return (await page.getByRole('alert').allTextContents())[0];
  }

  /** Replaces `from` in the open item's text, whose lines are joined, and saves. */
  async function edit(from, to): Promise<string | undefined> {
    const text = (await actions.textOf('Item')).replace(/\n */g, '');
    expect(text).toContain(from);
    await actions.type(
      'Item',
      text.replace(from, () => to),
    );
    return save();
  }

  return { server, page, clients, ...actions, visit, open, save, edit };
}
