/** What a user does on a page. */
import type { Page } from 'playwright-core';
import { expect } from 'vitest';

/** Values by label. An array chooses an option of a list. */
type Fields = Record<string, string | string[]>;

/** `current` gives the page, which a test file opens only in `beforeAll`. */
export function actionsOn(current: () => Page) {
  const click = (name: string) => current().getByRole('button', { name, exact: true }).first().click();
  const see = (text: string | RegExp) =>
    current().getByText(text).filter({ visible: true }).first().waitFor();

  async function type(name: string, text: string) {
    await current().getByRole('textbox', { name, exact: true }).press('ControlOrMeta+a');
    await current().keyboard.insertText(text);
  }

  /** An editor draws only the lines in view, so this copies its text. */
  async function textOf(name: string): Promise<string> {
    await current().getByRole('textbox', { name, exact: true }).press('ControlOrMeta+a');
    await current().keyboard.press('ControlOrMeta+c');
    return current().evaluate(() => navigator.clipboard.readText());
  }

  async function fill(fields: Fields = {}) {
    for (const [label, value] of Object.entries(fields)) {
      const field = current().locator('dialog').getByLabel(label).first();
      await (Array.isArray(value) ? field.selectOption(value) : field.fill(value));
    }
  }

  /** Confirms the dialog by keyboard. Gives the error that it then shows, if any. */
  async function submit(): Promise<string | undefined> {
    const dialog = current().locator('dialog');
    await dialog.locator('[type=submit]').press('Enter');
    await current().locator('dialog:not(:has([role=alert]))').waitFor({ state: 'detached' });
    return (await dialog.getByRole('alert').allTextContents())[0];
  }

  async function confirm(fields?: Fields) {
    await fill(fields);
    expect(await submit()).toBeUndefined();
  }

  async function act(name: string, fields?: Fields) {
    await click(name);
    await confirm(fields);
  }

  return { click, see, type, textOf, fill, submit, confirm, act };
}
