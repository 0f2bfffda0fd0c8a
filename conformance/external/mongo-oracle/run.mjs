// Replays the recorded regression cases of microsoft/documentdb, and groups the misses. Arguments: `FOLDER
// [--only PATTERN]`. Many cases differ from MongoDB: run `--mongod --report FILE` first, then `--baseline
// FILE`, to list only the misses that mongod gets right.
// Needs: `mongo/oracle.tgz`.
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { BSON, MongoNetworkError, MongoServerSelectionError } from 'mongodb';
import { canonical, run, startMongod, startOrrery } from '../../harness/mongo-servers.mjs';
import { requireData } from '../../harness/requirements.mjs';

const {
  values: options,
  positionals: [folder],
} = parseArgs({
  allowPositionals: true,
  options: {
    mongod: { type: 'boolean' },
    report: { type: 'string' },
    baseline: { type: 'string' },
    only: { type: 'string', default: '' },
  },
});
const archive = requireData(folder, 'mongo', 'oracle.tgz');

/** A whole run against Orrery fails below this share. It is low because many records differ from MongoDB. */
const PASS_RATE_MIN = 0.74;

const WRAPPER =
  /^\$(number\w+|oid|date|timestamp|binary|uuid|regularExpression|symbol|code|dbPointer|m..Key|undefined)$/;
const load = (name) =>
  JSON.parse(execFileSync('tar', ['xzOf', archive, `oracle/${name}.json`], { maxBuffer: 2 ** 26 }));
const isChosen = (name) => new RegExp(options.only).test(name);

function revive(value) {
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.map(revive);
  const { $regex, $options, ...others } = value;
  if (typeof $regex === 'string' && /^[imsx]*$/.test($options) && Object.keys(others).length === 0)
    return new BSON.BSONRegExp($regex, $options);
  if (WRAPPER.test(Object.keys(value)[0])) return BSON.EJSON.deserialize(value, { relaxed: false });
  return Object.fromEntries(Object.entries(value).map(([name, field]) => [name, revive(field)]));
}

/** Extended JSON in which `2.0` is a double and a large integer is a long. */
function parse(text) {
  if (typeof text !== 'string') throw new SyntaxError('The record holds SQL instead of JSON');
  const typed = text.replace(
    /"\$timestamp"[^}]*|"(?:[^"\\]|\\.)*"|(-?(?:\d[\d.e+-]*|Infinity|NaN))/gi,
    (token, number) => {
      if (!number || (/^-?\d+$/.test(number) && (number | 0) === Number(number))) return token;
      return `{"${/^-?\d+$/.test(number) ? '$numberLong' : '$numberDouble'}":"${number}"}`;
    },
  );
  return revive(JSON.parse(typed));
}

const client = await (options.mongod ? startMongod() : startOrrery());
const cases = [];
let unreadable = 0;

/** Counts a step whose recorded text the driver cannot represent. */
async function attempt(step) {
  try {
    await step();
  } catch (error) {
    if (error instanceof MongoNetworkError || error instanceof MongoServerSelectionError) throw error;
    unreadable++;
  }
}

/** `expected` is a list of documents, or undefined if any error is right: the records hold no codes. */
function judge(kind, source, input, answer, expected, isOrdered = true) {
  // Generated ids differ from run to run.
  const texts = (rows) => rows.map((row) => canonical(row).replace(/"_id":\{"\$oid":"\w+"\}/g, 'id'));
  const [got, wanted] = [answer.rows, expected].map(
    (rows) => rows && (isOrdered ? texts(rows) : texts(rows).sort()).join(),
  );
  cases.push({
    kind,
    source,
    isRight: got === wanted,
    input,
    got: got ?? `${answer.code} ${answer.error}`,
    wanted,
  });
}

async function projectCase({ src, doc, project, result, error }) {
  const pipeline = [{ $documents: { $literal: [parse(doc)] } }, { $project: parse(project) }];
  const answer = await run(client.db('oracle'), { aggregate: 1, pipeline, cursor: {} });
  judge('project', src, `${project} ${doc}`, answer, error ? undefined : [parse(result)]);
}

/** An empty document records an upsert, and an empty result an update that changes nothing. */
async function updateCase({ src, doc, update, query, arrayFilters, result, error }) {
  const db = client.db('oracle');
  const upsert = Object.keys(parse(doc)).length === 0;
  await run(db, { delete: 'updates', deletes: [{ q: {}, limit: 0 }] });
  if (!upsert) await run(db, { insert: 'updates', documents: [parse(doc)] });
  const answer = await run(db, {
    findAndModify: 'updates',
    query: parse(query),
    update: parse(update)[''],
    upsert,
    new: true,
    ...(typeof arrayFilters === 'string' && { arrayFilters: parse(arrayFilters)[''] }),
  });
  answer.rows &&= [answer.rows[0].value];
  judge(
    'update',
    src,
    `${update} ${doc} ${query} ${arrayFilters}`,
    answer,
    error ? undefined : [parse(result || doc)],
  );
}

/** The parts of a reply that do not depend on the server's make. */
function essence({ n, nModified, value, values, writeErrors }) {
  return { n: Number(n), nModified: Number(nModified), value, values, errors: writeErrors?.length };
}

const parseRow = (row) =>
  parse(
    row.startsWith('(')
      ? row.slice(2, -4).replaceAll('""', '"').replaceAll('\\\\', '\\')
      : row.split(/(?<=\}) +\| (?=\{)/).at(-1),
  );

async function sessionStep(file, db, step) {
  if (step.t === 'insert') await run(db, { insert: step.c, documents: [parse(step.doc)] });
  if (step.t === 'drop' || step.t === 'create') await run(db, { [step.t]: step.c });
  if (step.t !== 'find' && step.t !== 'cmd') return;
  const command = step.t === 'find' ? { find: step.c, filter: parse(step.filter) } : parse(step.cmd);
  if ('aggregate' in command) command.cursor ??= {};
  const answer = await run(db, command);
  let expected = step.err ? undefined : step.rows.map(parseRow);
  if (!('find' in command || 'aggregate' in command)) {
    expected = Number(expected?.[0]?.ok) === 0 ? undefined : expected?.map(essence);
    answer.rows &&= answer.rows.map(essence);
  }
  const isOrdered = Boolean(command.sort ?? command.pipeline?.at?.(-1)?.$sort);
  judge('session', `${file}:${step.line}`, step.cmd ?? step.filter, answer, expected, isOrdered);
}

const chosenOf = (kind) => load(kind).filter((record) => isChosen(`${kind} ${record.src}`));
for (const records = chosenOf('project'); records.length > 0;) {
  await Promise.all(records.splice(0, 8).map((record) => attempt(() => projectCase(record))));
}
for (const record of chosenOf('update')) await attempt(() => updateCase(record));
for (const [file, steps] of Object.entries(load('sessions'))) {
  if (!isChosen(`session ${file}`) || !steps.some((step) => step.rows || step.err)) continue;
  const usable = steps.filter((step) => typeof step.db === 'string' && /^[\w-]+$/.test(step.db));
  for (const step of usable) await attempt(() => sessionStep(file, client.db(step.db), step));
  for (const name of new Set(usable.map((step) => step.db))) await run(client.db(name), { dropDatabase: 1 });
}

function printShare(title, chosen) {
  const right = chosen.filter((one) => one.isRight).length;
  console.log(
    `${title}: ${right} of ${chosen.length} (${((100 * right) / (chosen.length || 1)).toFixed(1)} %)`,
  );
}

const baseline =
  options.baseline &&
  new Set(
    JSON.parse(readFileSync(options.baseline))
      .filter((one) => one.isRight)
      .map((one) => one.source),
  );
const counted = cases.filter((one) => !baseline || baseline.has(one.source));
const misses = new Map();
for (const { source } of counted.filter((one) => !one.isRight)) {
  const [file] = source.split('.');
  misses.set(file, (misses.get(file) ?? 0) + 1);
}
for (const [file, count] of [...misses].sort((a, b) => a[1] - b[1]))
  console.log(`${count} missed in ${file}`);
for (const kind of ['project', 'update', 'session'])
  printShare(
    kind,
    cases.filter((one) => one.kind === kind),
  );
printShare('all', cases);
if (baseline) printShare('cases that the baseline gets right', counted);
console.log(`${unreadable} steps left out: the driver cannot represent them`);
if (options.report) writeFileSync(options.report, JSON.stringify(cases));
const isGated = !options.mongod && options.only === '';
const right = cases.filter((one) => one.isRight).length;
process.exit(isGated && !(right / cases.length >= PASS_RATE_MIN) ? 1 : 0);
