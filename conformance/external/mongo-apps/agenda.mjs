// Two agenda workers share immediate, delayed, unique, repeating and failing jobs.
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { MongoBackend } from '@agendajs/mongo-backend';
import { Agenda } from 'agenda';

const runs = [];
const errors = [];
let tickCount = 0;
const workers = [0, 1].map(() => {
  const agenda = new Agenda({ backend: new MongoBackend({ address: process.argv[2] }) });
  agenda.on('error', (error) => errors.push(error));
  const jobs = {
    note: async (job) => void runs.push(job.attrs.data.text),
    tick: async () => void tickCount++,
    fail: async () => assert.fail('out of order'),
  };
  for (const [name, run] of Object.entries(jobs)) agenda.define(name, run);
  return agenda;
});
const [agenda] = workers;
await Promise.all(workers.map(({ ready }) => ready));
const jobs = async (name) => (await agenda.queryJobs({ name, limit: 1000 })).jobs;

const expected = Array.from({ length: 30 }, (_, n) => `job ${n}`);
for (const text of expected.slice(0, 15)) await agenda.now('note', { text });
await agenda.schedule(new Date(Date.now() + 1000), 'note', { text: 'delayed' });
await agenda.schedule('in 1 hour', 'note', { text: 'cancelled' });
assert.equal(await agenda.cancel({ name: 'note', data: { text: 'cancelled' } }), 1);
for (const _ of [1, 2])
  await agenda.create('note', { text: 'unique' }).unique({ 'data.text': 'unique' }).save();
await agenda.now('fail');
for (const worker of workers) await worker.every('1 second', 'tick');
await Promise.all(workers.map((worker) => worker.start()));
await Promise.all(expected.slice(15).map((text, n) => workers[n % 2].now('note', { text })));
expected.push('delayed', 'unique');

const isDone = async () =>
  tickCount >= 2 && [...(await jobs('note')), ...(await jobs('fail'))].every((job) => job.lastFinishedAt);
for (const end = Date.now() + 120_000; !(await isDone()); await sleep(200))
  assert.ok(Date.now() < end, `only these jobs ran: ${runs}; errors: ${errors}`);
assert.deepEqual(runs.sort(), expected.sort());
const [failed] = await jobs('fail');
assert.deepEqual([failed.failCount, failed.failReason, (await jobs('tick')).length], [1, 'out of order', 1]);
// Closing the connections would fail the polls that are under way.
await Promise.all(workers.map((worker) => worker.drain({ closeConnection: false })));
assert.deepEqual(errors, []);
process.exit(0);
