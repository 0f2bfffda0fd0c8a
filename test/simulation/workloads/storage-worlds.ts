import type { Fault, Swarm } from './swarm.ts';

const DURATION_MS = 20_000;
const REQUESTS = 150;

/** A world that checkpoints often and has only these faults, with calm spells in which logs are trimmed. */
export function storageWorld(...faults: Fault[]): (swarm: Swarm) => Swarm {
  return (swarm) => ({
    ...swarm,
    regions: swarm.regions.slice(0, 3),
    checkpointBytes: 1_000,
    logKeepBytes: undefined,
    keepsHistory: false,
    requests: REQUESTS,
    thinkMs: (DURATION_MS * 3 * swarm.clients) / REQUESTS,
    faultMs: 1_000,
    faults: new Map(faults.map((fault) => [fault, (DURATION_MS * faults.length) / 5])),
  });
}

/** The same with long faults, in which the regions pass the limit on their logs. */
export function smallLogWorld(...faults: Fault[]): (swarm: Swarm) => Swarm {
  return (swarm) => ({ ...storageWorld(...faults)(swarm), logKeepBytes: 500, faultMs: 8_000 });
}
