import type { SimulatedCluster } from './simulated-cluster.ts';

/** A node's work in a simulated second. A message is a frame sent or received, or a connect. */
export interface Traffic {
  messages: number;
  bytes: number;
  logCalls: number;
  directoryCalls: number;
}

export const MEASURES = ['messages', 'bytes', 'logCalls', 'directoryCalls'] as const;

/** Each node's traffic during `ms`, in which `work` must end. */
export async function countTraffic(cluster: SimulatedCluster, ms: number, work = async () => undefined) {
  const traffic = new Map<string, Traffic>(
    cluster.nodes.map((name) => [name, { messages: 0, bytes: 0, logCalls: 0, directoryCalls: 0 }]),
  );
  let isCounting = true;
  const add = (name: string, measure: keyof Traffic, amount = 1) => {
    if (isCounting) traffic.get(name)[measure] += (amount * 1_000) / ms;
  };
  cluster.network.onReceived = (from, to, frame) => {
    for (const name of [from, to]) {
      add(name, 'messages');
      add(name, 'bytes', frame.length);
    }
  };
  cluster.network.onConnect = (name) => add(name, 'messages');
  cluster.directory.onCall = (name) => add(name, 'directoryCalls');
  for (const log of Object.values(cluster.logs)) log.onCall = (name) => add(name, 'logCalls');
  const window = cluster.sleep(ms).then(() => {
    isCounting = false;
  });
  await work();
  if (!isCounting) throw new Error(`the work took more than ${ms} ms`);
  await window;
  return traffic;
}

/** The highest value of each measure among the named nodes. */
export function peakOf(traffic: Map<string, Traffic>, names: string[]): Traffic {
  const peak = (measure) => Math.max(...names.map((name) => traffic.get(name)[measure]));
  return Object.fromEntries(MEASURES.map((measure) => [measure, Math.round(10 * peak(measure)) / 10]));
}
