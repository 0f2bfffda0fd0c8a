// Sends the same 6,000 random CQL statements to Orrery and to Apache Cassandra 5.0.9, and compares rows,
// types, bind markers and error codes. accepted-differences.mjs lists the exceptions. Takes `--seed N`,
// `--tables N` and `--install`. `--record` stores Cassandra's answers to the fixed statements, which `npm
// test` then checks without Java.
// Needs: Java, and `JAVA_17_HOME`.
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { parseArgs } from 'node:util';
import { start } from '../../../dist/cli/library.js';
import { answerOf, parseRecording } from '../../../test/kit/cql-answers.mjs';
import { startCassandra } from '../../harness/cassandra-server.mjs';
import { mavenLibraries } from '../../harness/maven.mjs';
import { ACCEPTED } from './accepted-differences.mjs';
import { randomScripts, SET_UP } from './random-statements.mjs';

const RECORDING = new URL('../../../test/integration/api/cassandra/recorded-answers.txt', import.meta.url);
const { values: options } = parseArgs({
  options: {
    seed: { type: 'string', default: '1' },
    tables: { type: 'string', default: '40' },
    record: { type: 'boolean' },
    install: { type: 'boolean' },
  },
});
mavenLibraries('cassandra');
if (options.install) process.exit();

function sized(size, text) {
  const bytes = Buffer.concat([Buffer.alloc(size), Buffer.from(text)]);
  bytes.writeUIntBE(bytes.length - size, 0, size);
  return bytes;
}

const sockets = [];

/** Resolves with a function from a statement to its answer. */
async function signIn({ contactPoint, username, password }) {
  const [host, port] = contactPoint.split(':');
  const socket = connect({ host, port, noDelay: true });
  sockets.push(socket);
  const request = async (frame) => {
    socket.write(frame);
    let response = Buffer.alloc(0);
    while (response.length < 9 || response.length < 9 + response.readInt32BE(5)) {
      const chunk = socket.read();
      if (chunk === null) await once(socket, 'readable', { signal: AbortSignal.timeout(60_000) });
      else response = Buffer.concat([response, chunk]);
    }
    return response;
  };
  const send = (opcode, ...parts) =>
    request(Buffer.concat([Buffer.of(4, 0, 0, 1, opcode), sized(4, Buffer.concat(parts))]));
  await send(0x01, Buffer.of(0, 1), sized(2, 'CQL_VERSION'), sized(2, '3.0.0'));
  if (username !== undefined) await send(0x0f, sized(4, `\0${username}\0${password}`));
  return (statement) => answerOf(request, statement);
}

const [peer, server] = await Promise.all([startCassandra(), start({ regions: ['West US'] })]);
const [askCassandra, askOrrery] = await Promise.all([signIn(peer), signIn(server.apis.cassandra)]);
const counts = { equal: 0, refusedByBoth: 0, different: 0, accepted: new Map() };
const shown = ({ text, message }) => `${text} ${message ?? ''}`.slice(0, 1000);

/** Resolves with Cassandra's answer, and whether the two servers still hold the same data. */
async function compare(statement, context = '') {
  const [theirs, ours] = await Promise.all([askCassandra(statement), askOrrery(statement)]);
  if (ours.text === theirs.text) {
    counts.equal++;
    counts.refusedByBoth += Number(ours.message !== undefined);
    return { theirs, isInStep: true };
  }
  const { reason } = ACCEPTED.find(({ applies }) => applies({ statement, ours, theirs })) ?? {};
  if (reason !== undefined) counts.accepted.set(reason, (counts.accepted.get(reason) ?? 0) + 1);
  else {
    counts.different++;
    console.log(`\n${context}\n${statement}\n  Cassandra: ${shown(theirs)}\n  Orrery:    ${shown(ours)}`);
  }
  const areBothRefused = ours.message !== undefined && theirs.message !== undefined;
  return { theirs, isInStep: areBothRefused || /^(PAGED |PREPARE )?SELECT/.test(statement) };
}

const recording = readFileSync(RECORDING, 'utf8');
const answers = [];
for (const { statement, text } of parseRecording(recording)) {
  const { theirs } = await compare(statement);
  answers.push(theirs.text);
  if (options.record || theirs.text === text) continue;
  counts.different++;
  console.log(`\nThe recorded answer is out of date: ${statement}`);
}
if (options.record)
  writeFileSync(
    RECORDING,
    recording
      .replace(/^> .*\n/gm, '')
      .replace(/^(?!--).+$/gm, (statement) => `${statement}\n> ${answers.shift()}`),
  );

for (const statement of SET_UP) await compare(statement);
for (const script of randomScripts(Number(options.seed), Number(options.tables)))
  for (const statement of script) if (!(await compare(statement, script[0])).isInStep) break;

console.log(
  `\n${counts.equal} equal answers, of which ${counts.refusedByBoth} are errors; ${counts.different} different`,
);
for (const [reason, count] of counts.accepted) console.log(`${count} accepted: ${reason}`);
for (const socket of sockets) socket.destroy();
await server.stop();
process.exit(counts.different === 0 ? 0 : 1);
