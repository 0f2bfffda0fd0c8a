import { createHmac } from 'node:crypto';
import { isJsonObject, type Json, sameSecret } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { HttpRequest, HttpResponse } from '../../runtime/index.ts';
import type { BackupRequest } from './storage-protocol.ts';

export interface BackupEndpoint {
  /** The read-write keys of the account, in base64. A backup holds all data and secrets, so it needs one. */
  readonly keys: () => readonly string[];
  readonly serve: (request: BackupRequest) => Promise<Buffer>;
}

/** The `authorization` header of a backup request with this body. */
export function signBackupRequest(key: string, body: string | Buffer): string {
  return createHmac('sha256', Buffer.from(key, 'base64')).update('backup\n').update(body).digest('hex');
}

/** Answers `POST /backup`. */
export async function backupRoute(
  endpoint: BackupEndpoint | undefined,
  request: HttpRequest,
  body: Json | undefined,
): Promise<HttpResponse> {
  if (endpoint === undefined) throw new DatabaseError('NotFound', 'This server offers no backups.');
  const given = String(request.headers.authorization);
  const isSignedBy = (key: string) => sameSecret(given, signBackupRequest(key, request.body));
  if (!endpoint.keys().some(isSignedBy))
    throw new DatabaseError('Unauthorized', "A backup needs the account's key; pass it with --key.");
  if (!isWellFormed(body)) throw new DatabaseError('BadRequest', 'The body is not a backup request.');
  const bytes = await endpoint.serve(body as unknown as BackupRequest);
  return { status: 200, headers: ['content-type', 'application/octet-stream'], body: bytes };
}

function isWellFormed(body: Json | undefined): boolean {
  if (!isJsonObject(body) || typeof body.id !== 'string' || !/^\w{1,64}$/.test(body.id)) return false;
  const areCounts = (...values: (Json | undefined)[]) =>
    values.every((value) => Number.isSafeInteger(value) && Number(value) >= 0);
  switch (body.kind) {
    case 'list':
      return isJsonObject(body.tails) && Number.isSafeInteger(body.revision);
    case 'entries':
      return areCounts(body.partition, body.fromLsn, body.toLsn);
    case 'checkpoint':
      return typeof body.name === 'string' && areCounts(body.offset);
    case 'verify':
      return typeof body.name === 'string';
    default:
      return body.kind === 'release';
  }
}
