// Two agenda workers, each with its own connection string, run 100 jobs once each.
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { MongoBackend } from '@agendajs/mongo-backend';
import { Agenda } from 'agenda';

const JOBS = 100;
const runs = [];
const workers = process.argv.slice(2).map((address, worker) => {
  const agenda = new Agenda({
    backend: new MongoBackend({ address, collection: 'pair' }),
    processEvery: 200,
  });
  agenda.define('note', async (job) => void runs.push({ worker, n: job.attrs.data.n }));
  return agenda;
});
await Promise.all(workers.map(({ ready }) => ready));
const jobsOf = async (worker) => (await worker.queryJobs({ name: 'note', limit: 1000 })).jobs;
async function untilEachSees(isDone) {
  const end = Date.now() + 120_000;
  for (const worker of workers)
    for (; !isDone(await jobsOf(worker)); await sleep(200))
      assert.ok(Date.now() < end, `${runs.length} runs`);
}

for (let n = 0; n < JOBS; n++) await workers[n % 2].now('note', { n });
await untilEachSees((jobs) => jobs.length === JOBS);
await Promise.all(workers.map((worker) => worker.start()));
await untilEachSees((jobs) => jobs.every((job) => job.lastFinishedAt));
await Promise.all(workers.map((worker) => worker.drain({ closeConnection: false })));
const shares = workers.map((_, at) => runs.filter(({ worker }) => worker === at).length);
console.log(`${JOBS} jobs ran ${shares.join(' + ')} times`);
assert.deepEqual([runs.length, new Set(runs.map(({ n }) => n)).size], [JOBS, JOBS]);
process.exit(0);
