/** Three mongod processes with their default settings, for comparison. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { MongoClient } from 'mongodb';
import { vi } from 'vitest';
import { freePort } from '../../../test/kit/ports.mjs';
import { folderOnPath } from '../../harness/requirements.mjs';
import { LOAD } from './local-set-up.ts';

const eventually = (work) => vi.waitFor(work, { timeout: 90_000, interval: 250 });

async function ask(member: string, command: object) {
  const client = new MongoClient(`mongodb://${member}/?directConnection=true&serverSelectionTimeoutMS=1000`);
  return client
    .db('admin')
    .command(command)
    .finally(() => client.close());
}

export async function startReplicaSet(onClose) {
  if (folderOnPath('mongod') === undefined)
    throw new Error('mongod is not on PATH: conda-forge has it in the package mongodb=7.0');
  const path = mkdtempSync(`${tmpdir()}/orrery-mongod-`);
  const first = await freePort(3);
  const members = [0, 1, 2].map((n) => `127.0.0.1:${first + n}`);
  const children = new Map();
  const start = (member: string) => {
    const port = member.split(':')[1];
    mkdirSync(`${path}/${port}`, { recursive: true });
    const flags = ['--bind_ip=127.0.0.1', '--nounixsocket', '--replSet=set', '--wiredTigerCacheSizeGB=0.25'];
    const child = spawn('mongod', [`--dbpath=${path}/${port}`, `--port=${port}`, ...flags], {
      stdio: 'ignore',
    });
    children.set(member, { child, exited: once(child, 'exit') });
  };
  const end = (member: string, signal: string) => {
    children.get(member).child.kill(signal);
    return children.get(member).exited;
  };
  onClose(async () => {
    await Promise.all(members.map((member) => end(member, 'SIGKILL')));
    rmSync(path, { recursive: true, force: true });
  });
  /** Waits until all members serve. */
  const roles = () =>
    eventually(async () => {
      const hellos = await Promise.all(members.map((member) => ask(member, { hello: 1 })));
      const primary = hellos.find(({ isWritablePrimary }) => isWritablePrimary).me;
      const [, secondary] = hellos.filter((hello) => hello.secondary);
      return { primary, secondary: secondary.me };
    });
  members.forEach(start);
  const configuration = { _id: 'set', members: members.map((host, _id) => ({ _id, host })) };
  await eventually(() => ask(members[0], { replSetInitiate: configuration }));
  await roles();
  return {
    account: { isMongod: true, apis: { mongo: `mongodb://${members}/?replicaSet=set` } },
    spawnLoad: () => spawn(process.execPath, [LOAD], { stdio: ['pipe', 'pipe', 'inherit'] }),
    members,
    roles,
    primary: async () => (await roles()).primary,
    secondary: async () => (await roles()).secondary,
    stepDown: async () => ask((await roles()).primary, { replSetStepDown: 15 }),
    async stop(member: string, signal: string, meanwhile) {
      await end(member, signal);
      await meanwhile().finally(() => start(member));
      await roles();
    },
    async freeze(member: string, meanwhile) {
      const { child } = children.get(member);
      child.kill('SIGSTOP');
      await meanwhile().finally(() => child.kill('SIGCONT'));
    },
  };
}
