// Events in the PostgreSQL of `orrery cluster up`. `processes` are the rows of its `GET /cluster`.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';

/** Asks Patroni to promote the synchronous standby. `data` is the cluster's folder. */
export async function switchOver(data, processes, host = '127.0.0.1') {
  const kept = JSON.parse(readFileSync(`${data}/cluster.json`, 'utf8'));
  const members = processes.filter(({ kind }) => kind === 'postgres');
  const leader = members.find(({ role }) => role === 'primary').name;
  const response = await fetch(`http://${host}:${kept[`port of ${leader} api`]}/switchover`, {
    method: 'POST',
    headers: { authorization: `Basic ${btoa(`postgres:${kept.password}`)}` },
    body: JSON.stringify({ leader, candidate: members.find(({ synchronous }) => synchronous).name }),
  });
  assert.equal(response.status, 200, await response.text());
}

/** Stops the process by which the synchronous standby receives WAL. Returns the cure. */
export function hangStandby(processes) {
  const { pid } = processes.find(({ synchronous }) => synchronous);
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').match(/\d+/g).map(Number);
  return freeze(
    children.find((child) => readFileSync(`/proc/${child}/cmdline`, 'utf8').includes('walreceiver')),
  );
}

/** Returns the cure. */
export function freeze(pid) {
  process.kill(pid, 'SIGSTOP');
  return () => void process.kill(pid, 'SIGCONT');
}
