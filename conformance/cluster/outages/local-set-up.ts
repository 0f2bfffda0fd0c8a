/** The cluster of `orrery cluster up`: two write regions of two nodes, which share one PostgreSQL. */
import { execFile, spawn } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { loggerOf } from '../../../src/base/index.ts';
import { LocalCluster } from '../../../src/cluster/index.ts';
import { readClusterFlags, UP_OPTIONS, WELL_KNOWN_KEY } from '../../../src/config/index.ts';
import { ENTRY } from '../real-cluster.ts';

export const LOAD = fileURLToPath(new URL('load.mjs', import.meta.url));
const run = promisify(execFile);

export async function startLocalSetUp(onClose) {
  const path = mkdtempSync(`${tmpdir()}/orrery-outages-`);
  const argv = [`--data=${path}`, '--port=0', '--regions=West US,North Europe', '--nodes=2'];
  const local = new LocalCluster({
    flags: readClusterFlags(UP_OPTIONS, [], argv, {}),
    env: process.env,
    entry: ENTRY,
    logger: loggerOf(() => undefined),
  });
  onClose(async ({ keepsFiles }) => {
    await local.close();
    if (keepsFiles) process.stderr.write(`the logs are in ${path}/logs\n`);
    else rmSync(path, { recursive: true, force: true });
  });
  const { endpoint, apis } = await local.start();
  const { workspace, nodes } = local;
  const program = (name) => workspace.programs.get(name);
  const names = [...workspace.programs.keys()];
  const nodeOf = (wanted) => nodes.all.find(({ name }) => name === wanted);
  return {
    account: { endpoint, apis, key: WELL_KNOWN_KEY },
    spawnLoad: () => spawn(process.execPath, [LOAD], { stdio: ['pipe', 'pipe', 'inherit'] }),
    nodes: nodes.all.map(({ name }) => name),
    members: names.filter((name) => name.startsWith('postgres-')),
    etcd: names.filter((name) => name.startsWith('etcd-')),
    addressOf: (name) => nodeOf(name).address,
    passes: async (name, probe) =>
      Boolean(await workspace.probe(`127.0.0.1:${nodeOf(name).ports.sql}`, probe)),
    start: async (name) => program(name).start(),
    async signal(name, signal) {
      if (signal === 'STOP' || signal === 'CONT') process.kill(program(name).pid, `SIG${signal}`);
      else await program(name).stop(`SIG${signal}`);
    },
    inDataFolder: (member, script) => run('bash', ['-ec', script], { cwd: `${path}/postgres/${member}` }),
    async patroni(member, target, body) {
      const password = await workspace.keep('password', () => '');
      const response = await fetch(`http://127.0.0.1:${await workspace.port(`${member} api`)}${target}`, {
        ...(body && { method: 'POST', body: JSON.stringify(body) }),
        headers: { authorization: `Basic ${btoa(`postgres:${password}`)}` },
      });
      return response.text();
    },
    async manage(method, target, body) {
      const response = await local.manage(method, target, body);
      if (!response.ok) throw new Error(`${method} ${target}: ${await response.text()}`);
      return response.json();
    },
    logOf: (name) => readFileSync(`${path}/logs/${name}.log`, 'utf8'),
    renewCertificates: (...flags) =>
      run(process.execPath, [ENTRY, 'cluster', 'credentials', `${path}/credentials`, ...flags]),
  };
}
