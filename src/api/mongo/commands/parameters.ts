/** The server's fixed settings, under the names of MongoDB's parameters. */
import { SCRAM_DIGESTS } from '../../../account/index.ts';
import { type Doc, doc, fail, isTruthy, show, Timestamp, type Value, valueAtPath } from '../bson/index.ts';
import type { Commands, Operation } from '../operation.ts';
import { IDLE_MS_MAX } from '../session/cursors.ts';
import { TRANSACTION_LIFETIME_MS } from '../session/provisionals.ts';
import { SESSION_TIMEOUT_MINUTES } from '../session/sessions.ts';
import { EXPIRY_INTERVAL_MS } from '../write/ttl-monitor.ts';
import { requireAdmin } from './operations.ts';

const PARAMETERS = doc({
  allowDiskUseByDefault: true,
  authenticationMechanisms: [...SCRAM_DIGESTS.keys()],
  cursorTimeoutMillis: BigInt(IDLE_MS_MAX),
  featureCompatibilityVersion: { version: '7.0' },
  localLogicalSessionTimeoutMinutes: SESSION_TIMEOUT_MINUTES,
  logLevel: 0,
  notablescan: false,
  quiet: false,
  transactionLifetimeLimitSeconds: TRANSACTION_LIFETIME_MS / 1000,
  ttlMonitorEnabled: true,
  ttlMonitorSleepSecs: EXPIRY_INTERVAL_MS / 1000,
});

/** `off` means that pre-images last as long as the history of changes. */
const CLUSTER_PARAMETERS = [
  doc({
    _id: 'changeStreamOptions',
    clusterParameterTime: new Timestamp(0, 0),
    preAndPostImages: { expireAfterSeconds: 'off' },
  }),
];

function getParameter({ body }: Operation): Doc {
  const selector = body.get('getParameter');
  const asks = (option: string) => isTruthy(valueAtPath(selector, [option]));
  const found = [...PARAMETERS].filter(
    ([name]) => selector === '*' || asks('allParameters') || body.has(name),
  );
  if (found.length === 0) fail('InvalidOptions', 'no option found to get');
  const shown = (value: Value): Value =>
    asks('showDetails') ? doc({ value, settableAtRuntime: false, settableAtStartup: false }) : value;
  return new Map(found.map(([name, value]) => [name, shown(value)]));
}

function getClusterParameter(operation: Operation): Doc {
  requireAdmin(operation);
  const selector = operation.value(operation.name);
  if (selector === '*') return doc({ clusterParameters: CLUSTER_PARAMETERS });
  const names = [selector].flat();
  if (names.some((name) => typeof name !== 'string'))
    operation.wrongType(operation.name, 'string or array of strings');
  if (names.length === 0) fail('BadValue', 'Must supply at least one cluster server parameter name');
  const clusterParameters = names.map(
    (name) =>
      CLUSTER_PARAMETERS.find((parameter) => parameter.get('_id') === name) ??
      fail('NoSuchKey', `Unknown server parameter: ${show(name)}`),
  );
  return doc({ clusterParameters });
}

export const PARAMETER_COMMANDS: Commands = {
  getParameter: { access: 'read', fields: 'any', run: getParameter },
  getClusterParameter: { access: 'read', run: getClusterParameter },
};
