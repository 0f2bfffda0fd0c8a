/** Chromium, and what every console test checks. */
import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import axe from 'axe-core';
import { type Browser, chromium, type Page } from 'playwright-core';
import { expect } from 'vitest';

const OFFLINE_ARGUMENTS = [
  '--disable-background-networking',
  '--disable-component-update',
  '--disable-sync',
  '--disable-quic',
  '--disable-gpu',
  '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1',
];

export function launchBrowser(): Promise<Browser> {
  const executablePath = (process.env.PATH ?? '')
    .split(delimiter)
    .flatMap((folder) => ['chromium', 'chromium-browser'].map((name) => join(folder, name)))
    .find(existsSync);
  if (!executablePath) throw new Error('chromium is not on PATH; install it with: apt-get install chromium');
  return chromium.launch({ executablePath, args: OFFLINE_ARGUMENTS });
}

/** A page at the smallest supported width. `problems` gets its errors and policy violations. */
export async function openPage(browser: Browser, problems: string[]): Promise<Page> {
  const page = await browser.newPage({
    viewport: { width: 1024, height: 690 },
    reducedMotion: 'reduce',
    permissions: ['clipboard-read', 'clipboard-write'],
  });
  page.setDefaultTimeout(Number(process.env.ORRERY_BROWSER_TIMEOUT_MS ?? 60_000));
  page.on('pageerror', (error) => problems.push(String(error.stack)));
  page.on('console', (message) => {
    const isErrorStatus = message.text().includes('the server responded with a status');
    if (message.type() === 'error' && !isErrorStatus) problems.push(message.text());
  });
  return page;
}

/** Saves a screenshot if ORRERY_SCREENSHOTS names a folder. */
export async function screenshot(page: Page, name: string): Promise<void> {
  const folder = process.env.ORRERY_SCREENSHOTS;
  if (!folder) return;
  // The map's picture is the one in the docs, and leaves out the tables.
  await page.screenshot({ path: join(folder, `${name}.png`), fullPage: name !== 'map' });
}

/** Checks the screen on a desktop and on a phone. */
export async function inspectBothWidths(page: Page, name: string): Promise<void> {
  const before = page.viewportSize();
  for (const width of [390, 1440]) {
    await page.setViewportSize({ width, height: 900 });
    await inspect(page, `${name}-${width}`);
    await expect.poll(() => coveredOnMap(page), { message: name, timeout: 3000 }).toEqual([]);
    expect.soft((await page.locator('h1').boundingBox()).width, name).toBeGreaterThan(200);
  }
  await page.setViewportSize(before);
}

/** The pairs of the map's labels and buttons that cover each other. */
export function coveredOnMap(page: Page): Promise<string[]> {
  return page.locator('.map-frame :is(button:not(.place), .marker span)').evaluateAll((all) =>
    all.flatMap((one, at) =>
      all.slice(at + 1).flatMap((other) => {
        const [a, b] = [one.getBoundingClientRect(), other.getBoundingClientRect()];
        const meets = a.left < b.right && b.left < a.right && a.top < b.bottom && b.top < a.bottom;
        return meets && !one.contains(other) ? `${one.textContent} and ${other.textContent}` : [];
      }),
    ),
  );
}

/** Checks the screen for accessibility, horizontal overflow and injected markup. */
export async function inspect(page: Page, name: string): Promise<void> {
  await screenshot(page, name);
  if (!(await page.evaluate(() => 'axe' in window))) await page.evaluate(axe.source);
  const findings = await page.evaluate(async () => {
    const { violations } = await window.axe.run({ resultTypes: ['violations'], preload: false });
    const found = violations
      .filter(({ impact }) => impact === 'serious' || impact === 'critical')
      .map(({ id, nodes }) => `${id}: ${nodes[0].html}`);
    const { scrollWidth, clientWidth } = document.querySelector('main');
    if (document.documentElement.scrollWidth > innerWidth || scrollWidth > clientWidth)
      found.push('the page overflows');
    if (document.querySelector('img[onerror]')) found.push('text became markup');
    return found;
  });
  expect.soft(findings, name).toEqual([]);
}
