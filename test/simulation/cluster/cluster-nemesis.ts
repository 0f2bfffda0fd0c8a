/** The faults of a simulated cluster. */
import { REGIONS, type SimulatedCluster } from './simulated-cluster.ts';

/** Each begins a fault at a node, and returns its end. */
export const FAULTS: Record<string, (cluster: SimulatedCluster, node: string) => () => unknown> = {
  crash(cluster, node) {
    cluster.crash(node, { losesDisk: cluster.random.next() < 0.3 });
    return () => cluster.start(node);
  },
  pause(cluster, node) {
    const { machine } = cluster.running.get(node);
    machine.pause();
    return () => machine.resume();
  },
  cutFromLog({ logs }, node) {
    logs[node[0]].cut.add(node);
    return () => logs[node[0]].cut.delete(node);
  },
  noQuorum({ logs, random }, node) {
    logs[node[0]].loseQuorum();
    return () => logs[node[0]].regainQuorum({ byFailover: random.next() < 0.7 });
  },
  unknownOutcomes({ logs, directory }, node) {
    const set = (mishaps: number) =>
      [logs[node[0]], directory].map((engine) => Object.assign(engine, { mishaps }));
    set(0.1);
    return () => set(0);
  },
  lostDirectory({ directory }) {
    directory.isDown = true;
    return () => Object.assign(directory, { isDown: false });
  },
  cutFromAll(cluster, node) {
    const ends = [FAULTS.isolateNode(cluster, node), FAULTS.cutFromLog(cluster, node)];
    return () => cluster.sleep(5_000).then(() => ends.map((end) => end()));
  },
  isolateNode: (cluster, node) => cluster.isolate([node]),
  cutLinks(cluster, node) {
    const some = cluster.nodes.filter((name) => name !== node && cluster.random.next() < 0.4);
    return cluster.cut([node], some);
  },
  isolateRegion: (cluster, node) => cluster.isolate(cluster.nodes.filter((name) => name[0] === node[0])),
  split(cluster, node) {
    void cluster
      .manage(node, 'POST', '/split', { container: 'c' })
      .then(({ status }) => cluster.note(`split: ${status}`));
    return () => undefined;
  },
  forcedFailover(cluster, node) {
    const region = cluster.running.get(node).node.account?.regions[0].name;
    const heal = FAULTS.isolateRegion(cluster, `${region}`);
    const operator = cluster.nodes.find((name) => name[0] !== region);
    const order = cluster
      .sleep(5_000)
      .then(() => cluster.manage(operator, 'POST', '/regions/offline', { region }));
    return () => order.then(heal);
  },
};

export const OBJECT_FAULTS: typeof FAULTS = {
  objectOutage({ objects, random }) {
    objects.state = random.pick(['refusing', 'hanging']);
    return () => Object.assign(objects, { state: 'up' });
  },
  objectMishaps({ objects }) {
    objects.mishaps = 0.3;
    return () => Object.assign(objects, { mishaps: 0 });
  },
  missingObjects({ objects }) {
    for (const key of objects.objects.keys()) objects.hidden.add(key);
    return () => objects.hidden.clear();
  },
};

function shardFailover(cluster: SimulatedCluster, node: string) {
  const { random } = cluster;
  const body = { region: random.pick(['A', ...REGIONS]), shard: random.pick([0, 1, 2]) };
  const order = (action: string) =>
    cluster
      .manage(node, 'POST', `/regions/${action}`, body)
      .then(({ status }) => cluster.note(`${action} ${JSON.stringify(body)}: ${status}`));
  const ordered = order(random.pick(['offline', 'failover']));
  return () => ordered.then(() => order('online'));
}

function switchover({ logs, random }: SimulatedCluster, node: string) {
  const engine = logs[node[0]];
  const ended =
    engine.isRefusing ||
    engine.switchOver(random.between(200, 9_000), {
      undoes: random.next() < 0.5,
      isPlanned: random.next() < 0.5,
    });
  return () => ended;
}

/** A fault of the region's log group `b` alone. */
function groupFault({ groups, directory, random }: SimulatedCluster, node: string) {
  const kind = random.pick(['cutFromLog', 'noQuorum', 'noQuorum', 'unknownOutcomes', 'down']);
  if (kind === 'down') return FAULTS.lostDirectory({ directory: groups.b[node[0]] }, node);
  return FAULTS[kind]({ logs: groups.b, directory, random }, node);
}

/** Crashes a shard's leader and standby in region A, at times for so long that they lose their places. */
function loseHolders(cluster: SimulatedCluster, _node: string, busy: Set<string>) {
  const shard = cluster.random.pick([0, 1, 2]);
  const victims = cluster.nodes.filter(
    (name) => name[0] === 'A' && !busy.has(name) && cluster.running.get(name).node.shards.get(shard)?.isHeld,
  );
  for (const name of victims) busy.add(name);
  const restarts = victims.map((name) => FAULTS.crash(cluster, name));
  return async () => {
    await cluster.sleep(cluster.random.pick([0, 28_000]));
    for (const restart of restarts) await restart();
    for (const name of victims) busy.delete(name);
  };
}

/** Two series of faults overlap, never at the same node. `more` adds or replaces kinds of fault. */
export async function injectFaults(cluster: SimulatedCluster, kinds: string[], more = {}): Promise<void> {
  const { random } = cluster;
  const busy = new Set<string>();
  const series = async () => {
    for (let round = 0; round < 4; round++) {
      await cluster.sleep(random.between(500, 6_000));
      const targets = [
        cluster.coordinator,
        ...REGIONS.map((region) => cluster.leader(region)),
        ...cluster.registrars(random.pick(REGIONS)),
        ...cluster.registrars('A'),
        random.pick(cluster.nodes),
      ];
      const [node, kind] = [random.pick(targets.filter(Boolean)), random.pick(kinds)];
      if (busy.has(node)) continue;
      busy.add(node);
      cluster.note(`${kind} at ${node}`);
      const end = {
        ...FAULTS,
        ...OBJECT_FAULTS,
        shardFailover,
        loseHolders,
        groupFault,
        switchover,
        ...more,
      }[kind](cluster, node, busy);
      await cluster.sleep(random.between(1_000, 12_000));
      await end();
      cluster.note(`end of ${kind} at ${node}`);
      busy.delete(node);
    }
  };
  await Promise.all([series(), series()]);
}
