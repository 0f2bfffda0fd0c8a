// Replays exchanges that were recorded from Azure against a server under `--strict`. It fails on any
// difference without a reason in accepted.mjs. Argument: the data's folder.
// Needs: `azure/nosql.jsonl` and `azure/management.jsonl`.
import { readFileSync } from 'node:fs';
import { start } from '../../../dist/cli/library.js';
import { quit, requireData } from '../../harness/requirements.mjs';
import { ACCEPTED } from './accepted.mjs';
import { Comparison } from './comparison.mjs';
import { managementSender, nosqlSender } from './senders.mjs';

const SENDERS = { nosql: nosqlSender, management: managementSender };
const files = Object.keys(SENDERS).map((api) => [api, requireData(process.argv[2], 'azure', `${api}.jsonl`)]);
const server = await start({
  regions: ['West US'],
  write: 'single',
  strict: true,
  recordNetworkRules: true,
  logLevel: 'error',
});
const accepted = new Map(ACCEPTED.map((entry) => [entry, 0]));
let unexplained = 0;

function judge(difference) {
  const entry = ACCEPTED.find(([pattern]) => pattern.test(difference));
  if (entry !== undefined) return void accepted.set(entry, accepted.get(entry) + 1);
  unexplained++;
  console.log(`DIFFERS ${difference}`);
}

for (const [api, file] of files) {
  const exchanges = readFileSync(file, 'utf8')
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));
  const scenarios = new Set(exchanges.map(({ scenario }) => scenario));
  const stopped = new Set();
  for (const scenario of scenarios) {
    const sender = SENDERS[api](server);
    const comparison = new Comparison();
    for (const { request, answer } of exchanges.filter((one) => one.scenario === scenario)) {
      const ours = await sender.send(comparison.withOurIds(request));
      for (const difference of comparison.differences(sender.expected(answer), ours)) {
        if (difference.startsWith('status')) stopped.add(scenario);
        judge(`${scenario} ${request.method} ${sender.typeOf(request.path)} ${difference}`);
      }
    }
    await sender.cleanUp();
  }
  console.log(
    `${api}: ${scenarios.size - stopped.size} of ${scenarios.size} scenarios got every status, in ${exchanges.length} exchanges`,
  );
}
await server.stop();
for (const [[, reason], count] of accepted) console.log(`accepted ${count}: ${reason}`);
if (unexplained > 0) quit(`${unexplained} differences have no reason in accepted.mjs`);
if ([...accepted.values()].includes(0)) quit('accepted.mjs has an entry that matches nothing');
