/**
 * What happens to a cluster. An event's `strike` gets the set-up, `outlast`, which waits until every
 * client works again, and the result of its `prepare`. It returns with everything restarted. `mongod` is the
 * nearest event of a replica set. A planned event that stops no node also has the busy clients of load.mjs.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { vi } from 'vitest';

/** Those of clients.mjs. */
const CONTAINERS = [
  'outages/items',
  'outagesm/items',
  'outagesc/items',
  'graphs/outages',
  'TablesDB/outages',
];

const eventually = (work) => vi.waitFor(work, { timeout: 120_000, interval: 250 });
const until = (what: string, holds) =>
  eventually(async () => {
    if (!(await holds())) throw new Error(`gave up waiting for ${what}`);
  });

/** The members of the first region's PostgreSQL by their role, once all three run. */
const rolesOf = (setUp) =>
  eventually(async () => {
    const { members } = JSON.parse(await setUp.patroni(setUp.members[0], '/cluster'));
    const running = members.filter(({ state }) => state === 'running' || state === 'streaming');
    const roles = Object.fromEntries(running.map(({ role, name }) => [role, name]));
    if (!(roles.leader && roles.sync_standby && roles.replica)) throw new Error(JSON.stringify(members));
    return { primary: roles.leader, standby: roles.sync_standby };
  });

/**
 * Waits until every process serves. A node keeps a shard for a while after a takeover, so few events need
 * more.
 */
export async function awaitHealth(setUp, { needsPlacement = false } = {}): Promise<void> {
  await rolesOf(setUp);
  for (const node of setUp.nodes) await until(`${node} to be ready`, () => setUp.passes(node, '/ready'));
  await eventually(async () => demandLeaders(await setUp.manage('GET', '/cluster'), needsPlacement));
}

function demandLeaders({ nodes, shards }, needsPlacement: boolean): void {
  const counts = nodes.map(({ isLive, leads }) => (isLive ? leads.length : 0));
  const isLed = counts.reduce((sum, count) => sum + count) === 2 * shards;
  if (!isLed || (needsPlacement && counts.some((count) => count !== shards / 2)))
    throw new Error(`the nodes lead ${counts} of each region's ${shards} shards`);
}

const signalAll = (setUp, names, signal) => Promise.all(names.map((name) => setUp.signal(name, signal)));

async function kill(setUp, names, outlast): Promise<void> {
  await signalAll(setUp, names, 'KILL');
  await outlast().finally(() => Promise.all(names.map(setUp.start)));
}

async function freeze(setUp, names, outlast): Promise<void> {
  await signalAll(setUp, names, 'STOP');
  await outlast().finally(() => signalAll(setUp, names, 'CONT'));
}

async function restart(setUp, node): Promise<void> {
  await setUp.signal(node, 'TERM');
  await setUp.start(node);
  await until(`${node} to be warm`, () => setUp.passes(node, '/warm'));
}

/** Signals a member's PostgreSQL server and its children, or only the children whose title matches. */
function signalServer(setUp, member: string, signal: string, title?: string) {
  const script = `server=$(head -1 postmaster.pid)
    children=$(cat /proc/$server/task/$server/children)
    ${title === undefined ? `kill -${signal} $server` : ''}
    for pid in $children; do grep -qs '${title ?? ''}' /proc/$pid/cmdline && kill -${signal} $pid || true; done`;
  return setUp.inDataFolder(member, script);
}

async function freezeServer(setUp, member: string, outlast, title?: string): Promise<void> {
  await signalServer(setUp, member, 'STOP', title);
  await outlast().finally(() => signalServer(setUp, member, 'CONT', title));
}

const firstRegion = (setUp) => setUp.nodes.slice(0, 2);

/** Leaves `node` as the only one of the first region, and the leader of all its shards. */
async function runAlone(setUp, node): Promise<void> {
  await signalAll(setUp, firstRegion(setUp), 'INT');
  await setUp.start(node);
  await until(`${node} to take clients`, () => setUp.passes(node, '/writable'));
  await eventually(() => setUp.manage('GET', '/cluster').then((view) => demandLeaders(view, false)));
}

/** Each event begins with the clients in the first region, wherever an earlier one has left the global name. */
export async function leadToFirstRegion(setUp): Promise<void> {
  const probes = () => Promise.all(firstRegion(setUp).map((node) => setUp.passes(node, '/writable')));
  await until('the first region to take clients', async () => (await probes()).includes(true));
  await setUp.restartGlobalBalancer?.();
  // The balancer needs two checks.
  await sleep(1_000);
}

/** In this order, events of PostgreSQL fill the time for which nodes keep the shards that they took over. */
export const EVENTS = {
  stop: {
    title: 'A node with clients is stopped',
    isPlanned: true,
    stopsNodes: true,
    needsPlacement: true,
    async strike(setUp, outlast) {
      await setUp.signal(setUp.nodes[0], 'TERM');
      await outlast().finally(() => setUp.start(setUp.nodes[0]));
    },
    mongod: async (set, outlast) => set.stop(await set.primary(), 'SIGTERM', outlast),
  },
  /** No moment is safe for ending a busy client's only connection. What fails must have had no effect. */
  'stop-busy': {
    title: 'A node with busy clients is stopped',
    cutsBusyClients: true,
    needsPlacement: true,
    strike: (setUp) => restart(setUp, setUp.nodes[0]),
  },
  roll: {
    title: "A region's nodes restart in turn",
    isPlanned: true,
    stopsNodes: true,
    needsPlacement: true,
    async strike(setUp) {
      for (const node of firstRegion(setUp)) await restart(setUp, node);
    },
    async mongod(set) {
      for (const member of set.members) await set.stop(member, 'SIGTERM', async () => undefined);
    },
  },
  /** Clients move to the second region, and must stay there when the first returns. */
  'restart-region': {
    title: "A region's only node restarts",
    isPlanned: true,
    stopsNodes: true,
    prepare: (setUp) => runAlone(setUp, setUp.nodes[0]),
    async strike(setUp, outlast) {
      const [only, other] = firstRegion(setUp);
      await restart(setUp, only);
      await until(`${only} to take clients`, () => setUp.passes(only, '/writable'));
      await outlast().finally(() => setUp.start(other));
      await awaitHealth(setUp, { needsPlacement: true });
    },
  },
  certificates: {
    title: 'Certificates are renewed and revoked',
    isPlanned: true,
    async strike(setUp) {
      const reloads = () => setUp.nodes.map((node) => setUp.logOf(node).split('was reloaded').length);
      for (const flags of [[], ['--revoke']]) {
        const before = reloads();
        await setUp.renewCertificates(...flags);
        await until('the reloads', () => reloads().every((count, at) => count > before[at]));
      }
    },
  },
  'hand-over': {
    title: 'A node hands over the shard that runs its APIs',
    isPlanned: true,
    needsPlacement: true,
    /** A node that starts alone leads all shards, and runs its APIs in the first. */
    async prepare(setUp) {
      const { nodes } = await setUp.manage('GET', '/cluster');
      const leadsFirst = (node) =>
        nodes.find(({ address }) => address === setUp.addressOf(node)).leads.some(({ shard }) => shard === 0);
      const [a, b] = firstRegion(setUp);
      const [planned, other] = leadsFirst(a) ? [a, b] : [b, a];
      await runAlone(setUp, other);
      return planned;
    },
    async strike(setUp, _outlast, planned) {
      await setUp.start(planned);
      await awaitHealth(setUp, { needsPlacement: true });
    },
  },
  'move-range': {
    title: 'Ranges move to another shard',
    isPlanned: true,
    async strike(setUp) {
      // Each shard gives the next one range of every container.
      const shards = await setUp.manage('GET', '/shards');
      for (const { shard, ranges } of shards)
        for (const [container, [range]] of Object.entries(ranges))
          await setUp.manage('POST', '/move', { container, range, shard: (shard + 1) % shards.length });
    },
  },
  'move-home': {
    title: 'Homes move to another region',
    isPlanned: true,
    async strike(setUp, outlast) {
      for (const region of ['West US', 'North Europe', null]) {
        for (const [database, container] of CONTAINERS.map((path) => path.split('/')))
          await setUp.manage('POST', '/homes', { database, container, region });
        await outlast();
      }
    },
  },
  'kill-node': {
    title: 'A node with clients is killed',
    needsPlacement: true,
    strike: (setUp, outlast) => kill(setUp, [setUp.nodes[0]], outlast),
    mongod: async (set, outlast) => set.stop(await set.primary(), 'SIGKILL', outlast),
  },
  switchover: {
    title: 'PostgreSQL switches over',
    isPlanned: true,
    async strike(setUp) {
      const { primary, standby } = await rolesOf(setUp);
      const answer = await setUp.patroni(primary, '/switchover', { leader: primary, candidate: standby });
      if (!answer.startsWith('Success')) throw new Error(answer);
    },
    mongod: (set) => set.stepDown(),
  },
  'crash-primary': {
    title: "The primary's PostgreSQL crashes",
    strike: async (setUp) => signalServer(setUp, (await rolesOf(setUp)).primary, 'KILL'),
  },
  'freeze-standby': {
    title: 'The synchronous standby is frozen',
    async strike(setUp, outlast) {
      const { standby } = await rolesOf(setUp);
      await freeze(setUp, [standby], () => freezeServer(setUp, standby, outlast));
    },
    mongod: async (set, outlast) => set.freeze(await set.secondary(), outlast),
  },
  'freeze-node': {
    title: 'A node with clients is frozen',
    needsPlacement: true,
    strike: (setUp, outlast) => freeze(setUp, [setUp.nodes[0]], outlast),
    mongod: async (set, outlast) => set.freeze(await set.primary(), outlast),
  },
  'kill-primary': {
    title: 'The primary dies with its Patroni',
    async strike(setUp, outlast) {
      const { primary } = await rolesOf(setUp);
      await kill(setUp, [primary], async () => {
        await signalServer(setUp, primary, 'KILL');
        await outlast();
        await awaitSuccessor(setUp, primary);
      });
    },
  },
  'freeze-other-node': {
    title: "The region's other node is frozen",
    needsPlacement: true,
    strike: (setUp, outlast) => freeze(setUp, [setUp.nodes[1]], outlast),
  },
  'freeze-primary': {
    title: 'The primary hangs',
    async strike(setUp, outlast) {
      const { primary } = await rolesOf(setUp);
      await freezeServer(setUp, primary, () => outlast().then(() => awaitSuccessor(setUp, primary)));
    },
  },
  'kill-coordinator': {
    title: 'The coordinator is killed',
    async strike(setUp, outlast) {
      const { coordinator } = await setUp.manage('GET', '/cluster');
      await kill(setUp, [setUp.nodes.find((node) => setUp.addressOf(node) === coordinator)], outlast);
    },
  },
  'freeze-replication': {
    title: "The standby's replication hangs",
    strike: async (setUp, outlast) =>
      freezeServer(setUp, (await rolesOf(setUp)).standby, outlast, 'walreceiver'),
  },
  'freeze-etcd': {
    title: "The directory's etcd is frozen",
    // Longer than the coordinator's lease.
    strike: (setUp, outlast) => freeze(setUp, setUp.etcd, () => sleep(4_000).then(outlast)),
  },
  'freeze-region': {
    title: "A region's nodes are frozen",
    strike: (setUp, outlast) => freeze(setUp, firstRegion(setUp), outlast),
  },
  'kill-region': {
    title: "A region's nodes are killed",
    strike: (setUp, outlast) => kill(setUp, firstRegion(setUp), outlast),
  },
  /** The last event, because it leaves the account with another write region. */
  'kill-write-region': {
    title: 'The only write region is killed',
    async prepare(setUp) {
      await setUp.manage('POST', '/regions/role', { region: 'North Europe', role: 'read' });
      await setUp.manage('PATCH', '/account', { automaticFailover: true });
    },
    async strike(setUp, outlast) {
      await kill(setUp, firstRegion(setUp), outlast);
      await eventually(() => setUp.manage('POST', '/regions/online', { region: 'West US' }));
    },
  },
};

/** A Patroni that returned before its leader key had expired would lead again. */
function awaitSuccessor(setUp, primary: string): Promise<void> {
  const other = setUp.members.find((name) => name !== primary);
  return until('a new primary', async () => {
    const { members } = JSON.parse(await setUp.patroni(other, '/cluster'));
    return members.some(({ name, role }) => role === 'leader' && name !== primary);
  });
}
