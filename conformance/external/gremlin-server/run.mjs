// Sends fixed scripts and 3,000 seeded traversals to Gremlin Server 3.8.1 and to Orrery, and compares results,
// their types, and errors. scripts.mjs lists the accepted differences. `--seed N` and `--count N` choose the
// random traversals. `--record` writes the answers that `npm test` checks.
// Needs: Java.
import { on, once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import WebSocket from 'ws';
import { start } from '../../../dist/cli/library.js';
import { createGraph, KEY } from '../../harness/gremlin.mjs';
import { installTinkerPop, startGremlinServer } from '../../harness/tinkerpop.mjs';
import { answerOf } from './answers.mjs';
import { graphScripts, randomTraversals, seeded } from './random-traversals.mjs';
import { AGREED, DIFFERENCES } from './scripts.mjs';

const RECORDING = new URL(
  '../../../test/integration/api/gremlin/gremlin-server-answers.json',
  import.meta.url,
);
const RECORDED_TRAVERSALS = 40;
const RECORDED_LENGTH_MAX = 250;
const SASL = btoa(`\0/dbs/graphs/colls/judged\0${KEY}`);

const { values: options } = parseArgs({
  options: {
    seed: { type: 'string', default: '1' },
    count: { type: 'string', default: '3000' },
    record: { type: 'boolean' },
    install: { type: 'boolean' },
  },
});
installTinkerPop();
if (options.install) process.exit();

async function connect(url) {
  const socket = new WebSocket(url);
  const messages = on(socket, 'message');
  await once(socket, 'open');
  return { send: (bytes) => socket.send(bytes), receive: async () => (await messages.next()).value[0] };
}

const [peer, server] = await Promise.all([startGremlinServer(), start({ key: KEY })]);
await createGraph(server.endpoint, 'judged');
const connections = await Promise.all([peer.url, server.apis.gremlin].map(connect));
let failures = 0;

/** Returns the script with Gremlin Server's answer. */
async function judge(script, isAccepted = false) {
  const [theirs, ours] = await Promise.all(connections.map((one) => answerOf(one, script, SASL)));
  if ((theirs.text !== ours.text) !== isAccepted) {
    failures++;
    const show = ({ text, message = text }) => message.replace(/\s+/g, ' ').slice(0, 300);
    console.log(`${isAccepted ? 'NO LONGER DIFFERS' : 'DIFFERS'} ${script}`);
    console.log(`  Gremlin Server: ${show(theirs)}\n  Orrery:         ${show(ours)}`);
  }
  return [script, theirs.text];
}

async function judgeAll(scripts, isAccepted) {
  const answers = [];
  for (const script of scripts) answers.push(await judge(script, isAccepted));
  return answers;
}

const random = seeded(Number(options.seed));
const loaded = await judgeAll(graphScripts(random));
const generated = await judgeAll(randomTraversals(random, Number(options.count)));
const agreed = await judgeAll(AGREED);
const accepted = await judgeAll(
  DIFFERENCES.flatMap(({ scripts }) => scripts),
  true,
);
await Promise.all([peer.stop(), server.stop()]);

const withResults = generated.filter(([, text]) => text !== '[]' && text !== 'error');
const total = loaded.length + generated.length + agreed.length + accepted.length;
console.log(`${total} scripts: ${failures} failed, and ${accepted.length} have accepted differences.`);
console.log(`${withResults.length} of the ${generated.length} random traversals had results.`);
if (options.record) {
  const short = withResults.filter((pair) => pair.join().length <= RECORDED_LENGTH_MAX);
  const recorded = [...loaded, ...short.slice(0, RECORDED_TRAVERSALS), ...agreed];
  writeFileSync(RECORDING, `${JSON.stringify(recorded, null, 2)}\n`);
}
process.exit(failures === 0 ? 0 : 1);
