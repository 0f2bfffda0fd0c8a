/**
 * The set-up of docs/operating/cluster.md: two write regions, each with its own PostgreSQL, behind HAProxy.
 */
import { readFileSync } from 'node:fs';
import { vi } from 'vitest';
import { apiConnections } from '../../../src/server/index.ts';
import { createMachines, SET_UP } from '../documented-set-up.ts';

const NODES = { 'West-US': ['us-1', 'us-2'], 'North-Europe': ['eu-1', 'eu-2'] };
const PORTS = { mongo: 10_255, cassandra: 10_351, gremlin: 8_901, table: 8_902 };
const CA = 'prod/ca.pem';

const unitOf = (name: string) =>
  `orrery-${/^pg/.test(name) ? 'patroni' : /^e-/.test(name) ? 'etcd' : 'node'}`;
const curl = (body) => `curl -sS --fail-with-body ${body ? `-d '${JSON.stringify(body)}'` : ''}`;

export async function startHaproxySetUp(onClose) {
  if (process.getuid() !== 0) throw new Error('the set-up with HAProxy needs root');
  const machines = createMachines();
  onClose((options) => machines.close(options));
  await machines.boot();
  for (const block of SET_UP.slice(0, -1)) await machines.run(block);
  await vi.waitFor(() => machines.run(SET_UP.at(-1)), { timeout: 90_000, interval: 1_000 });
  const { key } = JSON.parse(readFileSync(`${machines.path}/admin/home/prod/admin.json`, 'utf8'));
  const host = 'db.example.com';
  const facts = { host, ports: PORTS, account: 'orrery', key, region: 'West US', isGlobal: true };
  const load = `NODE_EXTRA_CA_CERTS=${CA} exec node /run/checkout/conformance/cluster/outages/load.mjs`;
  return {
    account: {
      endpoint: `https://${host}`,
      key,
      ca: CA,
      apis: apiConnections({ ...facts, requiresTls: true }),
    },
    spawnLoad: () => machines.spawn('admin', load, ['pipe', 'pipe', 'inherit']),
    nodes: Object.values(NODES).flat(),
    members: ['pg1', 'pg2', 'pg3'],
    etcd: ['e-us', 'e-eu', 'e-asia'],
    addressOf: (name) => `${name}.internal:8071`,
    passes: (name, probe) =>
      fetch(`http://${machines.addressOf(name)}:8081${probe}`).then(
        ({ ok }) => ok,
        () => false,
      ),
    start: (name) => machines.start(name, unitOf(name)),
    signal: (name, signal) => machines.signal(name, unitOf(name), signal),
    async restartGlobalBalancer() {
      await machines.signal('lb-global', 'orrery-haproxy', 'TERM');
      await machines.start('lb-global', 'orrery-haproxy');
      const dial = () => machines.shell('admin', `: </dev/tcp/${host}/443`);
      await vi.waitFor(dial, { timeout: 30_000, interval: 100 });
    },
    inDataFolder: (member, script) => machines.shell(member, `cd /var/lib/postgresql/orrery\n${script}`),
    patroni(member, target, body) {
      const flags = '--cacert engines-ca.pem -u patroni:$PATRONI_RESTAPI_PASSWORD';
      const request = `${curl(body)} ${flags} https://${member}.internal:8008${target}`;
      return machines.shell('admin', `. ./west-us.env; ${request}`);
    },
    async manage(method, target, body) {
      const flags = `-X ${method} -H 'content-type: application/json' -H 'authorization: Bearer ${key}'`;
      return JSON.parse(
        await machines.shell('eu-2', `${curl(body)} ${flags} http://127.0.0.1:8090${target}`),
      );
    },
    logOf: (name) => readFileSync(`${machines.path}/logs/${name}-${unitOf(name)}.log`, 'utf8'),
    async renewCertificates(...flags) {
      await machines.shell('admin', `orrery cluster credentials ./prod ${flags.join(' ')}`);
      for (const [region, nodes] of Object.entries(NODES))
        for (const node of nodes)
          await machines.shell('admin', `scp prod/${region}.json ${node}.internal:/etc/orrery/region.json`);
    },
  };
}
