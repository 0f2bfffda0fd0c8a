/** Continuation tokens: a key as header-safe text that is never empty. */
import { TableError } from './errors.ts';

const VERSION = '1!';

export function encodeToken(key: string): string {
  return VERSION + Buffer.from(key).toString('base64url');
}

export function decodeToken(token: string): string {
  const key = Buffer.from(token.slice(VERSION.length), 'base64url').toString();
  if (encodeToken(key) !== token)
    throw new TableError('InvalidInput', 'The continuation token is not valid.');
  return key;
}
