// Runs TinkerPop's scenarios and scripts that were recorded from Cosmos DB. Arguments: `FOLDER [SET]`. SET is
// 3.4 (the default), 3.8, or 3.7 for the scenarios of 3.8 that cover the string, list and date steps.
// Needs: The three archives that results.md names, in `gremlin`.
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { start } from '../../../dist/cli/library.js';
import { KEY, reasonOf } from '../../harness/gremlin.mjs';
import { requireData } from '../../harness/requirements.mjs';
import { judgeAccepted, judgeRefused } from './recorded.mjs';
import { judgeScenarios } from './scenarios.mjs';

const PASS_RATE_MIN = 0.95;
const FEATURES_OF_3_7 = [
  ...['AsString', 'Concat', 'Format', 'Length', 'ToLower', 'ToUpper', 'Trim', 'LTrim', 'RTrim', 'Replace'],
  ...['Split', 'Substring', 'Reverse', 'All', 'Any', 'None', 'Combine', 'Conjoin', 'Difference', 'Disjunct'],
  ...['Intersect', 'Merge', 'Product', 'AsDate', 'DateAdd', 'DateDiff'],
];
const [folder, version = '3.4'] = process.argv.slice(2);

/** The text of each file in an archive, by file name. */
function unpack(name) {
  const archive = requireData(folder, 'gremlin', name);
  const target = mkdtempSync(join(tmpdir(), 'orrery-gremlin-'));
  execFileSync('tar', ['xzf', archive, '-C', target]);
  const paths = readdirSync(target, { recursive: true }).filter((path) => /\.(txt|json|feature)$/.test(path));
  const files = paths
    .sort()
    .map((path) => [basename(path), readFileSync(join(target, path), 'utf8').replaceAll('\r', '').trim()]);
  rmSync(target, { recursive: true });
  return files;
}

const features =
  version === '3.7'
    ? unpack('tinkerpop-3.8-features.tgz').filter(([name]) =>
        FEATURES_OF_3_7.includes(basename(name, '.feature')),
      )
    : unpack(`tinkerpop-${version}-features.tgz`);
const graphs = new Map(unpack('graphs-graphson-v3.tgz'));
const recordings = new Map(unpack('cosmos-recorded-answers.tgz'));
const tallies = new Map();

/** Runs one case, and counts it under `title`. */
async function check(title, name, run) {
  const tally = tallies.get(title) ?? { passed: 0, total: 0 };
  tallies.set(title, tally);
  tally.total++;
  try {
    await run();
    tally.passed++;
  } catch (error) {
    console.log(`FAIL ${name}\n     ${reasonOf(error).slice(0, 300)}`);
  }
}

async function withServer(strict, work) {
  const server = await start({ key: KEY, strict });
  await work(server).finally(() => server.stop());
}

await withServer(false, async (server) => {
  await judgeScenarios(server, features, graphs, check);
  await judgeAccepted(server, recordings, check);
});
await withServer(true, (server) => judgeRefused(server, recordings, check));
for (const [title, { passed, total }] of tallies) console.log(`${title}: ${passed} of ${total}`);
const gates = ['TinkerPop scenarios', 'Recorded scripts accepted'].map((title) => tallies.get(title));
process.exit(gates.every(({ passed, total }) => passed >= PASS_RATE_MIN * total) ? 0 : 1);
