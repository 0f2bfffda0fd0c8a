/**
 * Clients in every region mix two kinds of write on the same items, while regions are cut off and killed.
 * A decided write draws the item's next ticket, by a condition on its number. A local write adds a note.
 */
import { writeRegions } from '../../../src/account/index.ts';
import { DatabaseError } from '../../../src/errors/index.ts';
import { openApiDeployment } from '../../kit/api-deployment.ts';
import { PATH } from '../../kit/region-deployment.ts';
import { Media } from '../environment/media.ts';
import { SeededRandom } from '../environment/seeded-random.ts';

const IDS = ['a', 'b', 'c', 'd', 'e', 'f'];
const ROUNDS = 4;
const target = (id) => ({ path: PATH, partitionKey: [id], id });
const json = (value) => Buffer.from(JSON.stringify(value));

const FAULTS = {
  cut: ({ regions }, victim) => regions.isolate(victim),
  mute({ regions }, victim) {
    for (const other of regions.names) if (other !== victim) regions.network.cut(victim, other);
  },
  deafen({ regions }, victim) {
    for (const other of regions.names) if (other !== victim) regions.network.cut(other, victim);
  },
  async kill({ regions, crash }, victim) {
    regions.isolate(victim);
    await regions.run(600);
    crash(victim);
  },
  /** The next region gets some of the victim's last writes, and is then lost for a moment too. */
  async twice({ regions }, victim) {
    const [first, ...rest] = regions.names.filter((name) => name !== victim);
    for (const other of rest) regions.cut(victim, other);
    await regions.run(300);
    regions.isolate(victim);
    await regions.run(5_500);
    regions.isolate(first);
  },
  async offline({ regions }, victim) {
    regions.isolate(victim);
    await regions.run(1_000);
    await regions.until(regions.changes.takeOffline(victim));
  },
};

/** Returns the violations. */
export async function playTickets(seed: number) {
  const random = new SeededRandom(seed).split('story');
  const media = new Media({ random: random.split('media'), hasFileLogs: false });
  const deployment = await openApiDeployment([], {
    seed,
    regions: [...(seed % 3 === 0 ? 'ABCDE' : 'ABC')],
    link: { jitterMs: 15 },
    loadsSeeds: true,
    interpose: (own, region, machine) => ({
      ...own,
      storage: { blobs: media.blobs(region, machine), checkpointBytes: 16 << 10 },
    }),
  });
  const { regions } = deployment;
  const crash = (name) => {
    deployment.crash(name);
    media.crash(name);
  };
  for (const id of IDS) {
    const body = json({ id, pk: id, next: 0, tickets: [], notes: [] });
    await regions.until(regions.items('A').create({ ...target(id), body }));
  }
  await regions.run(1_000);
  const watch = regions.watchDeciders();
  const history = { tickets: [], notes: [], refusedNotes: [], marks: 0, isOver: false };
  const clients = regions.names.flatMap((name) =>
    [draw, draw, note].map((step) => run(regions, name, step, history)),
  );
  for (let round = 0; round < ROUNDS; round++) {
    await regions.run(random.between(1_000, 4_000));
    const decider = regions.directory.state.serial?.region ?? 'A';
    const victim = random.chance(0.8) ? decider : random.pick(regions.names);
    await random.pick(Object.values(FAULTS))({ regions, crash }, victim);
    await regions.run(random.between(3_000, 14_000));
    regions.heal();
    await regions.start(victim);
    if (!writeRegions(regions.directory.state).some(({ name }) => name === victim))
      await regions.until(regions.changes.bringOnline(victim));
    await regions.run(random.between(2_000, 12_000));
  }
  await regions.run(10_000);
  const drawnBefore = history.tickets.length;
  await regions.run(3_000);
  history.isOver = true;
  await regions.until(Promise.all(clients));
  await regions.run(20_000);
  const views = [];
  for (const name of regions.names)
    views.push(await regions.until(Promise.all(IDS.map((id) => read(regions, name, id)))));
  watch.stop();
  await regions.close();
  const violations = [
    ...regions.failures.map((failure) => failure.stack ?? failure),
    ...judge(history, views),
  ];
  if (history.tickets.length === drawnBefore) violations.push('decisions have not resumed');
  return violations;
}

async function read(regions, name, id) {
  return JSON.parse((await regions.items(name).read(target(id))).body);
}

async function run(regions, name, step, history) {
  const random = regions.random.split(`client ${name} ${step.name} ${history.marks++}`);
  while (!history.isOver) {
    await regions.runtime.sleep(random.between(100, 600), 'think time');
    if (!regions.isUp(name)) continue;
    const stepping = step(regions, name, random.pick(IDS), `${name}${history.marks++}`, history).catch(
      (error) => {
        if (!(error instanceof DatabaseError)) regions.failures.push(error);
      },
    );
    // A region that is killed never answers.
    await Promise.race([stepping, regions.runtime.sleep(6_000, 'timeout')]);
  }
}

async function draw(regions, name, id, mark, { tickets }) {
  const { next } = await read(regions, name, id);
  const operations = [
    { op: 'incr', path: '/next', value: 1 },
    { op: 'add', path: '/tickets/-', value: `${next} ${mark}` },
  ];
  const patch = json({ condition: `from c where c.next = ${next}`, operations });
  await regions.items(name).patch({ ...target(id), isSerial: true }, patch);
  tickets.push({ id, ticket: `${next} ${mark}` });
}

async function note(regions, name, id, mark, { notes, refusedNotes }) {
  const patch = json({ operations: [{ op: 'add', path: '/notes/-', value: mark }] });
  const isOnline = () => writeRegions(regions.directory.state).some((region) => region.name === name);
  const [wasOnline, machine] = [isOnline(), regions.machine(name)];
  try {
    await regions.items(name).patch(target(id), patch);
    notes.push({ id, mark });
  } catch (error) {
    if (wasOnline && isOnline() && !machine.isHalted) refusedNotes.push(`${mark}: ${error.message}`);
  }
}

function judge({ tickets, notes, refusedNotes }, [items, ...others]) {
  const violations = refusedNotes.map((line) => `a local write was refused: ${line}`);
  if (others.some((other) => JSON.stringify(other) !== JSON.stringify(items)))
    violations.push('the regions differ');
  for (const item of items) {
    const numbers = item.tickets.map((ticket) => Number.parseInt(ticket, 10));
    const twice = numbers.findIndex((number, at) => number !== at);
    if (twice >= 0)
      violations.push(`I21 one region decides: ${item.id} has ${item.tickets[twice]} in place ${twice}`);
    for (const { id, ticket } of tickets)
      if (id === item.id && !item.tickets.includes(ticket))
        violations.push(`an acknowledged decided write was cancelled: ${id} ${ticket}`);
    for (const { id, mark } of notes)
      if (id === item.id && !item.notes.includes(mark))
        violations.push(`a local write was cancelled: ${id} ${mark}`);
  }
  return violations;
}
