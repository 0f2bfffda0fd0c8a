/** Parses connection strings. No message echoes a part of one, because any part may be a key. */
import { readFileSync } from 'node:fs';
import type { Credential } from '../data/sql-client.ts';
import { CommandError } from '../terminal.ts';

export interface Connection {
  readonly endpoint: string;
  readonly key: Credential;
}

const FORM = '"AccountEndpoint=https://…;AccountKey=…;", in quotes';
/** How long a token from a file is used before the file is read again. */
const TOKEN_MS = 1000;

/** @throws CommandError that names `flag`. */
export function parseConnection(text: string | undefined, flag: string): Connection {
  if (text === undefined)
    throw new CommandError(`give ${flag} or ORRERY_${flag.slice(2).toUpperCase()}: ${FORM}`);
  const parts = text.split(';').filter((part) => part.trim() !== '');
  const [endpoint = '', key = '', token = '', file = ''] = [
    'AccountEndpoint',
    'AccountKey',
    'AccessToken',
    'AccessTokenFile',
  ]
    .map((name) => new RegExp(`^\\s*${name}\\s*=`, 'i'))
    .map((name) =>
      parts
        .find((part) => name.test(part))
        ?.replace(name, '')
        .trim(),
    );
  if (parts.length !== 2 || endpoint === '' || key + token + file === '')
    throw new CommandError(
      `${flag} must be the connection string of a NoSQL account, with only these parts: ${FORM}; ` +
        'AccessToken or AccessTokenFile can replace AccountKey',
    );
  if (!URL.canParse(endpoint) || !/^https?:\/\/[^/@?#\s]+\/*$/.test(endpoint))
    throw new CommandError(`the AccountEndpoint of ${flag} must be an http or https URL without a path`);
  const { origin } = new URL(endpoint);
  if (key === '') return { endpoint: origin, key: token === '' ? tokenReader(file, flag) : () => token };
  if (!/^[A-Za-z0-9+/]+={0,2}$/.test(key))
    throw new CommandError(`the AccountKey of ${flag} must be in base64`);
  return { endpoint: origin, key };
}

/** Another program renews the token. While it rewrites the file, the last token serves. */
function tokenReader(path: string, flag: string): () => string {
  let [token, readMs] = ['', Number.NEGATIVE_INFINITY];
  const current = (): string => {
    if (performance.now() - readMs < TOKEN_MS) return token;
    readMs = performance.now();
    try {
      token = readFileSync(path, 'utf8').trim() || token;
    } catch (error) {
      if (token === '')
        throw new CommandError(`cannot read the AccessTokenFile of ${flag} (${Object(error).code})`);
    }
    return token;
  };
  if (current() === '') throw new CommandError(`the AccessTokenFile of ${flag} is empty`);
  return current;
}
