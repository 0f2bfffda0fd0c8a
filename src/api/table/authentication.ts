/** SharedKey, SharedKeyLite, SAS and bearer tokens. A key authenticates with any account name. */

import { createHmac } from 'node:crypto';
import { sameSecret } from '../../base/index.ts';
import type { ApiContext, ApiKey } from '../protocol/index.ts';
import { TableError } from './errors.ts';
import { ALWAYS, type Condition, compareText } from './filter.ts';
import { FULL_ACCESS, type Grant, readOnly } from './grant.ts';
import { header, type TableRequest } from './request.ts';
import { isAmbiguous } from './tables.ts';

const CLOCK_SKEW_MS_MAX = 15 * 60_000;
/** From this version on, an account SAS also signs the encryption scope. */
const ENCRYPTION_SCOPE_VERSION = '2020-12-06';

export function authenticate(context: ApiContext, request: TableRequest): Grant | Promise<Grant> {
  const authorization = header(request.http, 'authorization');
  const token = authorization && /^Bearer +(\S+)$/i.exec(authorization)?.[1];
  if (token) return grantOfToken(context, token);
  if (context.access?.security.disableLocalAuth)
    throw new TableError('AuthenticationFailed', 'Local authorization is disabled: use an Entra token.');
  const isSas = authorization === undefined && request.query.has('sig');
  const key = isSas ? verifySas(context, request) : verifySharedKey(context, request, authorization ?? '');
  const grant = isSas ? grantOfSas(request, context.runtime.nowMs()) : FULL_ACCESS;
  if (grant.table !== undefined) checkUnambiguous(context, grant.table);
  return key.isReadOnly ? readOnly(grant) : grant;
}

/** A SAS signs the name in lower case, so it does not say which of several such tables it was made for. */
function checkUnambiguous(context: ApiContext, table: string): void {
  if (!isAmbiguous(context.engine, table)) return;
  const message = `Several tables differ from '${table}' only in case, so a table SAS opens none of them.`;
  throw new TableError('AuthorizationFailure', message);
}

async function grantOfToken({ access }: ApiContext, token: string): Promise<Grant> {
  if (access === undefined) throw new TableError('InvalidAuthenticationInfo');
  const principals = await access.principalsOf(token);
  if (principals === 'any') return FULL_ACCESS;
  return { ...FULL_ACCESS, roles: { security: access.security, principals } };
}

/** The key that signed one of the texts. */
function signerOf(context: ApiContext, texts: readonly string[], signature: string): ApiKey {
  for (const text of texts) {
    for (const key of context.keys()) {
      const hmac = createHmac('sha256', Buffer.from(key.key, 'base64'));
      if (sameSecret(signature, hmac.update(text).digest('base64'))) return key;
    }
  }
  throw new TableError('AuthenticationFailed', `The signature is wrong. The text to sign is '${texts[0]}'.`);
}

function verifySharedKey(
  context: ApiContext,
  { http, path, query }: TableRequest,
  authorization: string,
): ApiKey {
  const [, lite, account, signature] = /^SharedKey(Lite)? ([\w.-]+):(.+)$/.exec(authorization) ?? [];
  if (signature === undefined) throw new TableError('AuthenticationFailed');
  const date = header(http, 'x-ms-date') ?? header(http, 'date') ?? '';
  if (!(Math.abs(context.runtime.nowMs() - Date.parse(date)) <= CLOCK_SKEW_MS_MAX))
    throw new TableError(
      'AuthenticationFailed',
      'The date of the request is missing or over 15 minutes off.',
    );
  const resource = `/${account}${path}${query.has('comp') ? `?comp=${query.get('comp')}` : ''}`;
  const content = lite ? [] : [http.method, header(http, 'content-md5'), header(http, 'content-type')];
  return signerOf(context, [[...content, date, resource].join('\n')], signature);
}

function verifySas(context: ApiContext, { query, account }: TableRequest): ApiKey {
  const lines = (...names: string[]) => names.map((name) => query.get(name) ?? '').join('\n');
  const table = query.get('tn')?.toLowerCase();
  const textFor = (name: string) => {
    if (table === undefined) {
      const scope = lines('sv') >= ENCRYPTION_SCOPE_VERSION ? ['ses'] : [];
      return `${name}\n${lines('sp', 'ss', 'srt', 'st', 'se', 'sip', 'spr', 'sv', ...scope)}\n`;
    }
    const limits = lines('si', 'sip', 'spr', 'sv', 'spk', 'srk', 'epk', 'erk');
    return `${lines('sp', 'st', 'se')}\n/table/${name}/${table}\n${limits}`;
  };
  // `localhost` is the account name in the emulator's connection string.
  const accounts = [account ?? context.engine.account.id, 'localhost'];
  return signerOf(context, accounts.map(textFor), lines('sig'));
}

function grantOfSas({ query, http }: TableRequest, nowMs: number): Grant {
  const field = (name: string) => query.get(name) ?? '';
  if (field('si') !== '')
    throw new TableError('AuthenticationFailed', 'Stored access policies are not supported.');
  const hasStarted = field('st') === '' || Date.parse(field('st')) <= nowMs;
  if (!(hasStarted && nowMs <= Date.parse(field('se'))))
    throw new TableError('AuthenticationFailed', 'The shared access signature is not valid at this time.');
  if (field('spr') === 'https' && !http.secure) throw new TableError('AuthorizationProtocolMismatch');
  if (field('sip') !== '') throw new TableError('AuthorizationSourceIPMismatch');
  const permissions = field('sp');
  if (!query.has('tn')) {
    if (!field('ss').includes('t')) throw new TableError('AuthorizationServiceMismatch');
    return { permissions, resourceTypes: field('srt'), range: ALWAYS };
  }
  const terms = [
    ...keyBound('ge', field('spk'), field('srk')),
    ...keyBound('le', field('epk'), field('erk')),
  ];
  return { permissions, resourceTypes: 'o', table: field('tn').toLowerCase(), range: { kind: 'and', terms } };
}

/** The RowKey limits only the partition at that end of the range. */
function keyBound(operator: 'ge' | 'le', partitionKey: string, rowKey: string): Condition[] {
  if (partitionKey === '') {
    if (rowKey === '') return [];
    throw new TableError('AuthenticationFailed', 'A RowKey bound needs a PartitionKey bound.');
  }
  const partitions = compareText('PartitionKey', operator, partitionKey);
  if (rowKey === '') return [partitions];
  const terms = [compareText('PartitionKey', 'ne', partitionKey), compareText('RowKey', operator, rowKey)];
  return [partitions, { kind: 'or', terms }];
}
