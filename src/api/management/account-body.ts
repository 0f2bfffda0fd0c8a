import {
  type AccountState,
  type Command,
  type ConsistencyLevel,
  servingRegions,
  spellingAmong,
  type Topology,
} from '../../account/index.ts';
import { isJsonObject, type Json, type JsonObject } from '../../base/index.ts';
import type { Origin } from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';

/** The command for each setting that is true or false. */
const SWITCHES: Readonly<Record<string, (isOn: boolean) => Command>> = {
  automaticFailover: (isOn) => ({ kind: 'changeAutomaticFailover', isOn }),
  perPartitionFailover: (isOn) => ({ kind: 'changePerPartitionFailover', isOn }),
  balancing: (isOn) => ({ kind: 'changeBalancing', isOn }),
  rateLimit: (isOn) => ({ kind: 'changeRateLimiting', setting: 'rateLimit', isOn }),
  burstCapacity: (isOn) => ({ kind: 'changeRateLimiting', setting: 'burstCapacity', isOn }),
};

/** The body of `GET /account`: the settings that all regions share. */
export function accountBody(state: AccountState): JsonObject {
  const { id, epoch, multipleWriteRegions, automaticFailover, consistency, quorum, topology } = state;
  return {
    id,
    epoch,
    multipleWriteRegions,
    automaticFailover,
    regions: servingRegions(state).map(({ name }) => name),
    consistency: { ...consistency },
    quorum: { epoch: quorum.epoch, regions: quorum.origins.map((origin) => nameOfOrigin(state, origin)) },
    topology: { ...topology },
    ...(state.perPartitionFailover && { perPartitionFailover: true }),
    ...(state.balancing !== undefined && { balancing: state.balancing }),
    ...(state.serverless && { serverless: true }),
    ...(state.rateLimit !== undefined && { rateLimit: state.rateLimit }),
    ...(state.burstCapacity !== undefined && { burstCapacity: state.burstCapacity }),
  };
}

/** The name of the region with this origin. An origin that no region has any more is shown by its number. */
export function nameOfOrigin({ regions }: AccountState, origin: Origin): string {
  return regions.find((region) => region.origin === origin)?.name ?? `former origin ${origin}`;
}

/**
 * The directory commands for a `PATCH /account` body. This checks only the body's form; the account directory
 * checks the values. @throws DatabaseError `BadRequest` for a malformed body.
 */
export function accountCommands(body: Json | undefined, state: AccountState): Command[] {
  if (!isJsonObject(body)) throw new DatabaseError('BadRequest', 'The body must be a JSON object.');
  const { consistency, topology, regions, unsafeBounds, ...others } = body;
  const stranger = Object.keys(others).find((key) => !Object.hasOwn(SWITCHES, key));
  if (stranger !== undefined) {
    throw new DatabaseError(
      'BadRequest',
      `'${stranger}' cannot be changed; consistency, topology, the order of regions, automaticFailover, ` +
        'perPartitionFailover, balancing, rateLimit and burstCapacity can.',
    );
  }
  const names = state.regions.map(({ name }) => name);
  const commands: Command[] = [];
  if (regions !== undefined) {
    if (!Array.isArray(regions)) throw new DatabaseError('BadRequest', 'regions must be a list of names.');
    commands.push({
      kind: 'changePriorities',
      regions: regions.map((name) => spellingAmong(names, String(name))),
    });
  }
  for (const [setting, commandFor] of Object.entries(SWITCHES)) {
    const isOn = body[setting];
    if (isOn === undefined) continue;
    if (typeof isOn !== 'boolean') throw new DatabaseError('BadRequest', `${setting} must be true or false.`);
    commands.push(commandFor(isOn));
  }
  if (consistency !== undefined) {
    const isUnsafe = unsafeBounds === true;
    commands.push({ kind: 'changeConsistency', consistency: policyOf(consistency, state), isUnsafe });
  }
  if (topology !== undefined) {
    if (!isJsonObject(topology)) throw new DatabaseError('BadRequest', 'topology must be an object.');
    const hub = typeof topology.hub === 'string' && { hub: spellingAmong(names, topology.hub) };
    commands.push({ kind: 'changeTopology', topology: { ...topology, ...hub } as unknown as Topology });
  }
  return commands;
}

/** The consistency policy in a body. Omitted fields keep their current values. */
function policyOf(body: Json, state: AccountState): AccountState['consistency'] {
  if (!isJsonObject(body)) throw new DatabaseError('BadRequest', 'consistency must be an object.');
  const { level, stalenessOperations, stalenessSeconds } = { ...state.consistency, ...body };
  return {
    level: level as ConsistencyLevel,
    stalenessOperations: Number(stalenessOperations),
    stalenessSeconds: Number(stalenessSeconds),
  };
}
