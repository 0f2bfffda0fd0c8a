// Scripts that ExRam.Gremlinq recorded against the service's emulator. The graph behind the recordings is
// unknown and their ids are masked, so an answer is compared only if its script reads no stored element.
import assert from 'node:assert';
import { isDeepStrictEqual } from 'node:util';
import { connect, createGraph, GRAPHSON_2, submit } from '../../harness/gremlin.mjs';

const MASKED_ID = '00000000-0000-0000-0000-000000000000';

/** The recordings leave strings unquoted. */
function scalarOf(text) {
  if (text === 'Date_MinValue') return -62_135_596_800_000;
  return /^(-?(0|[1-9]\d*)(\.\d+)?|true|false|null|\[\])$/.test(text) ? JSON.parse(text) : text;
}

function* casesOf(files) {
  for (const [file, text] of files) {
    const name = /^SerializationTests\.(.*)\.verified/.exec(file)?.[1];
    const answer = files.get(file.replace('Serialization', 'Integration'));
    const script = /Script: (.*?),?\n/.exec(text)?.[1];
    if (!name || !answer || !script) continue;
    const bindings = {};
    for (const [, key, list, scalar] of text.matchAll(/^ {4}(_\w+): ?(?:\[\n([^\]]*)\]|(.*?)),?$/gm))
      bindings[key] = list ? list.trim().split(/,\s+/).map(scalarOf) : scalarOf(scalar);
    yield {
      name: `${name} ${script}`,
      script,
      bindings,
      answer,
      isRefused: answer.includes('serverException'),
    };
  }
}

/** Without GUIDs, and in a fixed order: the service promises none. */
function normalized(text) {
  const rows = JSON.parse(text.replace(/[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}/g, MASKED_ID));
  return rows.sort((a, b) => JSON.stringify(a).localeCompare(JSON.stringify(b)));
}

async function open(server) {
  await createGraph(server.endpoint, 'recorded', '/PartitionKey');
  return connect(server.apis.gremlin, 'recorded', { mimeType: GRAPHSON_2 });
}

/** Gives the scripts elements to work on, with the labels and keys that they use. */
const RESET = `g.V().drop();
  g.withStrategies(new PartitionStrategy(partitionKey: 'PartitionKey', writePartition: 'PartitionKey'))
  .addV('Person').property('Age', 36).property('Name', 'Bob', 'ValidFrom', 1).as('p')
  .addV('Company').property('Name', 'Acme').property('PhoneNumbers', '+4912345').addE('WorksFor').from('p').property('Role', 'Admin')
  .addV('Country').property('Name', 'GER', 'de', 'Deutschland').property('CountryCallingCode', '+49').as('c')
  .addE('LivesIn').from('p').addV('Language').property('IetfLanguageTag', 'en').addE('Speaks').from('c')`;

export async function judgeAccepted(server, files, check) {
  const client = await open(server);
  await submit(client, RESET);
  for (const { name, script, bindings, answer, isRefused } of casesOf(files)) {
    if (isRefused) continue;
    const running = submit(client, script, bindings, { evaluationTimeout: 2_000 });
    await check('Recorded scripts accepted', name, () => running);
    if (/add[VE]|drop|property\(/.test(script)) await submit(client, RESET);
    if (/\b[VE]\(/.test(script) || /DateTimeOffset_/.test(JSON.stringify(bindings))) continue;
    await check('Recorded answers equal', name, async () => {
      const [actual, expected] = [JSON.stringify(await running), answer].map(normalized);
      assert(
        isDeepStrictEqual(actual, expected),
        `got ${JSON.stringify(actual)}, not ${JSON.stringify(expected)}`,
      );
    });
  }
  await client.close();
}

export async function judgeRefused(server, files, check) {
  const client = await open(server);
  await submit(client, RESET);
  for (const { name, script, bindings, isRefused } of casesOf(files)) {
    if (isRefused)
      await check('Recorded refusals repeated with --strict', name, () =>
        assert.rejects(submit(client, script, bindings)),
      );
  }
  await client.close();
}
