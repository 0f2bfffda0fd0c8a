/** Keys and connection strings. */
import { KEY_KINDS, type KeyKind } from '../../../account/index.ts';
import type { HttpResponse } from '../../../runtime/index.ts';
import { badRequest } from '../http/errors.ts';
import { ok } from '../http/exchange.ts';
import { required, text } from '../http/fields.ts';
import { ACCOUNT, sameName } from '../http/paths.ts';
import type { Call, Route } from '../http/route.ts';
import { KEY_NAMES } from './account-resource.ts';

const READ_ONLY_KINDS = ['primaryReadOnly', 'secondaryReadOnly'] as const;
const TITLES = {
  primary: 'Primary',
  secondary: 'Secondary',
  primaryReadOnly: 'Primary Read-Only',
  secondaryReadOnly: 'Secondary Read-Only',
} as const;
const TYPES: Readonly<Record<string, string>> = {
  sql: 'Sql',
  mongo: 'MongoDB',
  cassandra: 'Cassandra',
  gremlin: 'Gremlin',
  table: 'Table',
};

export const KEY_ROUTES: readonly Route[] = [
  { method: 'POST', path: `${ACCOUNT}/listKeys`, right: 'administer', run: listKeys(KEY_KINDS) },
  { method: 'POST', path: `${ACCOUNT}/readonlykeys`, right: 'readOnlyKeys', run: listKeys(READ_ONLY_KINDS) },
  { method: 'GET', path: `${ACCOUNT}/readonlykeys`, right: 'readOnlyKeys', run: listKeys(READ_ONLY_KINDS) },
  {
    method: 'POST',
    path: `${ACCOUNT}/listConnectionStrings`,
    right: 'administer',
    run: listConnectionStrings,
  },
  { method: 'POST', path: `${ACCOUNT}/regenerateKey`, right: 'administer', run: regenerate },
];

function listKeys(kinds: readonly KeyKind[]): Route['run'] {
  return (call) => {
    const keys = call.account().hosted.keys();
    return ok(Object.fromEntries(kinds.map((kind) => [KEY_NAMES[kind], keys[kind]])));
  };
}

function listConnectionStrings({ account, url }: Call): HttpResponse {
  const { hosted, record } = account();
  const { protocol = url.protocol, global } = hosted.endpoints(url.hostname);
  const endpoint = `${protocol}//${global}/`;
  const connectionStrings = KEY_KINDS.flatMap((kind) => {
    const key = hosted.keys()[kind];
    const byApi = {
      sql: `AccountEndpoint=${endpoint};AccountKey=${key};`,
      ...hosted.connectionStrings(url.hostname, key),
    };
    return Object.entries(byApi).map(([api, connectionString]) => ({
      connectionString,
      description: `${TITLES[kind]} ${api === 'sql' ? 'SQL' : TYPES[api]} Connection String`,
      keyKind: TITLES[kind].replace(' Read-Only', 'Readonly'),
      type: TYPES[api] ?? api,
    }));
  });
  // Scripts take the first entry, and expect it to be of the account's kind.
  const order = [record.kind, ...Object.values(TYPES)];
  connectionStrings.sort((a, b) => order.indexOf(a.type) - order.indexOf(b.type));
  return ok({ connectionStrings });
}

/**
 * Completes before it responds, and returns the new key, because the old one may be the caller's only
 * credential.
 */
async function regenerate(call: Call): Promise<HttpResponse> {
  const { hosted } = call.account();
  const given = required(text, call.body(), 'keyKind');
  const kind = KEY_KINDS.find((one) => sameName(one, given));
  if (kind === undefined)
    throw badRequest("'keyKind' must be primary, secondary, primaryReadonly or secondaryReadonly.");
  await hosted.regenerateKey(kind);
  return listKeys([kind])(call);
}
