/** What monitors read of a replica set: the health and lag of the regions. */
import { DateTime, type Doc, doc, double } from '../bson/index.ts';
import type { Commands, Operation } from '../operation.ts';
import { catalogTime, timestampOf } from '../session/cluster-time.ts';
import { membersOf, SET_NAME } from './handshake.ts';
import { requireAdmin, serverStatus } from './operations.ts';

const STATES = { 1: 'PRIMARY', 2: 'SECONDARY', 8: '(not reachable/healthy)' };

/** A member's optime is the time up to which it has all writes of the region that answers. */
async function replSetGetStatus(operation: Operation): Promise<Doc> {
  const { services, startedMs: nowMs } = operation;
  const term = BigInt(services.engine.account.epoch);
  const lags = (await services.peerLagsMs?.()) ?? [];
  const optimeAt = (ms: number) => ({ ts: timestampOf(catalogTime(ms), 0), t: term });
  const members = membersOf(operation).map(({ region, address, isPrimary, isSelf }, _id) => {
    const isUp = isSelf || services.isRegionDown?.(region) !== true;
    const state = isUp ? (isPrimary ? 1 : 2) : 8;
    const ms = Math.max(0, Math.floor(nowMs - Math.max(0, ...lags.map((one) => one[region] ?? 0))));
    const date = new DateTime(ms);
    return {
      _id,
      name: address,
      health: double(Number(isUp)),
      state,
      stateStr: STATES[state],
      uptime: isSelf ? Math.floor((nowMs - services.startedMs) / 1000) : undefined,
      optime: optimeAt(ms),
      optimeDurable: optimeAt(ms),
      optimeDate: date,
      optimeDurableDate: date,
      lastAppliedWallTime: date,
      lastDurableWallTime: date,
      configVersion: 1,
      self: isSelf,
    };
  });
  const self = members.find((one) => one.self);
  return doc({
    set: SET_NAME,
    date: new DateTime(Math.floor(nowMs)),
    myState: self?.state,
    term,
    optimes: { appliedOpTime: self?.optime, durableOpTime: self?.optime },
    members,
  });
}

async function getDiagnosticData(operation: Operation): Promise<Doc> {
  requireAdmin(operation);
  const now = () => new DateTime(Math.floor(operation.services.runtime.nowMs()));
  const data = {
    start: now(),
    serverStatus: await serverStatus(operation),
    replSetGetStatus: await replSetGetStatus(operation),
    end: now(),
  };
  return doc({ data });
}

export const REPLICA_STATUS_COMMANDS: Commands = {
  replSetGetStatus: { access: 'read', run: replSetGetStatus },
  getDiagnosticData: { access: 'read', run: getDiagnosticData },
};
