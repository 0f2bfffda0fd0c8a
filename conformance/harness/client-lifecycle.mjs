// The scenario `lifecycle`: clients that stay alive while their container and the regions change.
//
// A program keeps one client for each kind of request, so that no request refreshes the caches of another kind.
// It first prints its kinds. Then it answers each line `KIND N...` with `ok N...` or `error MESSAGE`.
// Item N is `{id: "N", pk: "p" + floor(N / 2), n: N}`, in the container `lifecycle/c`.
//
// - `create`, `batch`, `bulk`, `executor`: create the items.
// - `read`, `many`: read the items by their ids.
// - `query`, `sorted`: list all items.
// - `feed`: list the changes since the last such request. After an error, start from the beginning.
import assert from 'node:assert/strict';
import { createInterface } from 'node:readline';
import { isDeepStrictEqual } from 'node:util';
import { CosmosClient } from '@azure/cosmos';
import { within } from './program.mjs';

const ANSWER_MS_MAX = 45_000;
const PATH = 'lifecycle/c';
const WRITES = { create: 2, batch: 2, bulk: 10, executor: 10 };
const role = (region, to) => `role ${JSON.stringify({ region, role: to })}`;

/** A number recreates the container with that many ranges. The regions end with the roles that they had. */
function eventsOf(isSingleWrite) {
  const [away, back] = isSingleWrite
    ? [['failover North Europe'], ['failover West US']]
    : [[role('West US', 'read')], [role('West US', 'read-write'), role('North Europe', 'read')]];
  const [merge, split] = [[`merge ${PATH}`], [`split ${PATH}`]];
  const restore = isSingleWrite ? [] : [[role('North Europe', 'read-write')]];
  return [1, 1, 2, away, merge, split, split, back, merge, 1, ...restore];
}

async function withClient({ endpoint, key }, use) {
  const client = new CosmosClient({ endpoint, key });
  await use(client).finally(() => client.dispose());
}

async function recreate(client, ranges) {
  const { database, statusCode } = await client.databases.createIfNotExists({ id: 'lifecycle' });
  if (statusCode !== 201) await database.container('c').delete();
  const partitionKey = { paths: ['/pk'], version: 2 };
  const { container } = await database.containers.create({
    id: 'c',
    partitionKey,
    throughput: 6_000 * ranges,
  });
  // A merge needs throughput that one range can serve.
  const { resource, offer } = await container.readOffer();
  await offer.replace({ ...resource, content: { ...resource.content, offerThroughput: 1_000 } });
}

/** Throws with all wrong answers. */
export async function runLifecycle(child, server, { changeServer, isSingleWrite }) {
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  const nextLine = async () => (await lines.next()).value ?? assert.fail('the program has ended');
  const ask = (kind, numbers) => {
    child.stdin.write(`${[kind, ...numbers].join(' ')}\n`);
    return within(ANSWER_MS_MAX, nextLine(), [...failures, `no answer to ${kind} ${numbers}`].join('\n  '));
  };
  const kinds = (await nextLine()).split(' ');
  const failures = [];
  let [stored, next] = [[], 0];
  const take = (length) => Array.from({ length }, () => next++);
  for (const [step, event] of eventsOf(isSingleWrite).entries()) {
    const isRecreated = typeof event === 'number';
    const check = (kind, answer, expected) => {
      const [word, ...numbers] = answer.trim().split(' ');
      if (kind !== 'sorted') numbers.sort((a, b) => a - b);
      if (word === 'ok' && isDeepStrictEqual(numbers.map(Number), expected)) return true;
      const cause = isRecreated ? `recreation with ${event} ranges` : event;
      failures.push(
        `${kind} after ${cause} (step ${step}): ${answer.slice(0, 300)}; expected ${expected.length} items`,
      );
      return false;
    };
    if (isRecreated) await withClient(server, (client) => recreate(client, event));
    else for (const request of event) await changeServer(request);
    // A new container gets more writes than its predecessor, so that an old position lies within its feed.
    const written = take(isRecreated ? 2 * stored.length + 4 : 4).slice(0, 120);
    await withClient(server, (client) => {
      const { items } = client.database('lifecycle').container('c');
      return Promise.all(written.map((n) => items.create({ id: `${n}`, pk: `p${n >> 1}`, n })));
    });
    for (const kind of kinds.filter((one) => one in WRITES)) {
      const numbers = take(WRITES[kind]);
      if (check(kind, await ask(kind, numbers), numbers)) written.push(...numbers);
    }
    await changeServer('quiesce');
    stored = isRecreated ? written : [...stored, ...written];
    const some = stored.slice(-12);
    for (const kind of kinds.filter((one) => !(one in WRITES))) {
      let answer = await ask(kind, some);
      // A position in a deleted container may be refused, but must not skip changes in silence.
      if (kind === 'feed' && isRecreated && answer.startsWith('error')) answer = await ask(kind, []);
      check(kind, answer, { read: some, many: some, feed: written }[kind] ?? stored);
    }
  }
  if (failures.length > 0) throw new Error(`\n  ${failures.join('\n  ')}`);
}
