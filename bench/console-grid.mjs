// Measures the console's grid in Chromium. `node bench/console-grid.mjs load FOLDER [ITEMS] [SECONDS]` fills a data
// directory with small items; `node bench/console-grid.mjs measure FOLDER [--profile]` browses it.
import { execFileSync } from 'node:child_process';
import { createHmac } from 'node:crypto';
import { chromium } from 'playwright-core';
import { start } from '../dist/cli/library.js';

const [mode, data, ...rest] = process.argv.slice(2);
if (!['load', 'measure'].includes(mode) || !data)
  throw new Error('Expected "load FOLDER" or "measure FOLDER".');
const server = await start({ regions: ['West US'], apis: 'sql', data, probeSeconds: 0 });

async function post(link, type, body, headers = {}) {
  const date = new Date().toUTCString();
  const signed = `post\n${type}\n${link}\n${date.toLowerCase()}\n\n`;
  const signature = createHmac('sha256', Buffer.from(server.key, 'base64')).update(signed).digest('base64');
  const authorization = encodeURIComponent(`type=master&ver=1.0&sig=${signature}`);
  const response = await fetch(server.endpoint + (link && `${link}/`) + type, {
    method: 'POST',
    headers: { authorization, 'x-ms-date': date, 'content-type': 'application/json', ...headers },
    body: JSON.stringify(body),
  });
  const text = await response.text();
  if (!response.ok) throw new Error(text);
  return JSON.parse(text);
}

async function load(total = 1_000_000, seconds = 170) {
  await post('', 'dbs', { id: 'bench' });
  await post('dbs/bench', 'colls', {
    id: 'items',
    partitionKey: { paths: ['/pk'], kind: 'Hash', version: 2 },
  });
  const bulk = {
    'x-ms-cosmos-is-batch-request': 'True',
    'x-ms-cosmos-batch-continue-on-error': 'True',
    prefer: 'return=minimal',
  };
  const began = performance.now();
  let [next, loaded] = [0, 0];
  const work = async () => {
    while (next < total && performance.now() - began < seconds * 1000) {
      const operations = Array.from({ length: 100 }, () => {
        const n = next++;
        const resourceBody = { id: `item-${n}`, pk: `p${n % 1000}`, n, city: `City ${n % 97}` };
        return { operationType: 'Create', partitionKey: `["${resourceBody.pk}"]`, resourceBody };
      });
      const results = await post('dbs/bench/colls/items', 'docs', operations, bulk);
      loaded += results.filter(({ statusCode }) => statusCode === 201).length;
    }
  };
  await Promise.all([work(), work(), work(), work()]);
  console.log(`loaded ${loaded} items in ${Math.round((performance.now() - began) / 1000)} s`);
}

/** Scrolls by `pixels` in each frame. */
function scrollFrames({ frames, pixels }) {
  const grid = document.querySelector('.data-grid');
  return new Promise((resolve) => {
    let left = frames;
    const frame = () => {
      grid.scrollTop += pixels;
      if (--left > 0) requestAnimationFrame(frame);
      else resolve();
    };
    frame();
  });
}

function printProfile({ nodes, samples, timeDeltas }) {
  const names = new Map(
    nodes.map(({ id, callFrame }) => [id, `${callFrame.functionName}:${callFrame.columnNumber}`]),
  );
  const totals = new Map();
  for (const [at, id] of samples.entries())
    totals.set(names.get(id), (totals.get(names.get(id)) ?? 0) + timeDeltas[at]);
  const top = [...totals].sort((a, b) => b[1] - a[1]).slice(0, 8);
  console.log(`    ${top.map(([name, us]) => `${name} ${Math.round(us / 1000)} ms`).join(', ')}`);
}

async function measure(browser, isProfiled) {
  const page = await browser.newPage({ viewport: { width: 1360, height: 800 } });
  page.setDefaultTimeout(120_000);
  const devtools = await page.context().newCDPSession(page);
  // The page's own CPU time does not count other processes on the machine.
  await devtools.send('Performance.enable', { timeDomain: 'threadTicks' });
  await devtools.send('Profiler.enable');
  const metrics = async () =>
    Object.fromEntries(
      (await devtools.send('Performance.getMetrics')).metrics.map(({ name, value }) => [name, value]),
    );
  const step = async (name, work) => {
    if (isProfiled) await devtools.send('Profiler.start');
    const [before, began] = [await metrics(), performance.now()];
    await work();
    const [ms, after] = [performance.now() - began, await metrics()];
    const spent = (kind) => Math.round((after[`${kind}Duration`] - before[`${kind}Duration`]) * 1000);
    const parts = `script ${spent('Script')}, style ${spent('RecalcStyle')}, layout ${spent('Layout')}`;
    console.log(`${name}: ${Math.round(ms)} ms; page CPU ${spent('Task')} ms (${parts})`);
    if (isProfiled) printProfile((await devtools.send('Profiler.stop')).profile);
  };
  const see = (text) => page.locator('.grid-bar').getByText(text).waitFor();
  const filter = async (text) => {
    await page.getByLabel('Filter', { exact: true }).fill(text);
    await page.keyboard.press('Enter');
  };
  await page.goto(`${server.management}#/data`);
  await page.getByText('No container selected').waitFor();
  await step('open the container', async () => {
    await page.evaluate(() => location.assign('#/data?database=bench&container=items'));
    await see(/of [\d,]+ items/);
  });
  console.log(`  ${await page.locator('.grid-bar [role=status]').first().textContent()}`);
  await step('scroll to the end of the first part', () =>
    page.waitForFunction(() => {
      document.querySelector('.data-grid').scrollTop = 1e9;
      return document.querySelector('.grid-bar').textContent.includes('Next items');
    }),
  );
  await step('300 frames of 3 rows', () => page.evaluate(scrollFrames, { frames: 300, pixels: -96 }));
  await step('100 frames of 100 rows', () => page.evaluate(scrollFrames, { frames: 100, pixels: -3200 }));
  await step('select all', () =>
    page
      .getByLabel('Select all')
      .check()
      .then(() => see('Delete')),
  );
  await devtools.send('HeapProfiler.collectGarbage');
  console.log(
    `  heap ${Math.round((await metrics()).JSHeapUsedSize / 1e6)} MB, ${await page.locator('tr').count()} rows drawn`,
  );
  await step('next part', () =>
    page
      .getByText('Next items')
      .click()
      .then(() => see(/^2\d,\d+–/)),
  );
  await step('filter for one item', () => filter('c.n = 123456').then(() => see('1 item')));
  await step('sort all items', () => filter('ORDER BY c.n DESC').then(() => see('1–100')));
}

try {
  if (mode === 'load') await load(...rest.map(Number));
  else {
    const browser = await chromium.launch({
      executablePath: execFileSync('which', ['chromium'], { encoding: 'utf8' }).trim(),
      args: [
        ...[
          '--disable-background-networking',
          '--disable-component-update',
          '--disable-sync',
          '--disable-quic',
        ],
        ...['--disable-gpu', '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1'],
      ],
    });
    await measure(browser, rest.includes('--profile')).finally(() => browser.close());
  }
} finally {
  await server.stop();
}
