import { createHmac } from 'node:crypto';
import type { AccountKeySet } from '../../account/index.ts';
import { isJsonObject, type Json, sameSecret } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { HttpRequest, HttpResponse, Runtime } from '../../runtime/index.ts';
import { type AccessControl, demandAdmitted, isDirectFromLoopback } from '../protocol/index.ts';
import type { BackupRequest, RestorePiece } from './storage-protocol.ts';

export interface BackupEndpoint {
  readonly runtime: Pick<Runtime, 'nowMs'>;
  readonly access: Pick<AccessControl, 'security' | 'admits'> & { keys(): AccountKeySet };
  readonly serve: (request: BackupRequest | RestorePiece) => Promise<Buffer>;
}

/** The response header that names the kind of key which signed the request. */
export const BACKUP_SIGNER_HEADER = 'x-orrery-signed-by';
/** A backup holds all data and secrets, so it needs a read-write key. */
const SIGNERS = ['primary', 'secondary'] as const;
const VALID_MS = 15 * 60_000;

/** The `authorization` header of a backup request with this body. */
export function signBackupRequest(key: string, body: string | Buffer, dateMs: number): string {
  const date = `${Math.floor(dateMs)}:`;
  return (
    date +
    createHmac('sha256', Buffer.from(key, 'base64')).update(`${date}backup\n`).update(body).digest('hex')
  );
}

/** The date in a backup request's signature, in Unix milliseconds. */
export function dateOfBackupSignature(signature: string): number | undefined {
  const date = /^(\d{1,15}):/.exec(signature)?.[1];
  return date === undefined ? undefined : Number(date);
}

/** Answers `POST /backup`. */
export async function backupRoute(
  endpoint: BackupEndpoint | undefined,
  request: HttpRequest,
  body: Json | undefined,
): Promise<HttpResponse> {
  if (endpoint === undefined) throw new DatabaseError('NotFound', 'This server offers no backups.');
  const signer = authorize(endpoint, request);
  if (!isWellFormed(body)) throw new DatabaseError('BadRequest', 'The body is not a backup request.');
  const bytes = await endpoint.serve(body as unknown as BackupRequest);
  const headers = ['content-type', 'application/octet-stream', BACKUP_SIGNER_HEADER, signer];
  return { status: 200, headers, body: bytes };
}

/** Returns the kind of key that signed. IP rules and disabled key access never block a local backup. */
function authorize({ runtime, access }: BackupEndpoint, request: HttpRequest): string {
  // A request without an address comes from a cluster's administrator, over mutual TLS.
  const isLocal = request.peer === undefined || isDirectFromLoopback(request);
  if (!isLocal) demandAdmitted(access, request);
  if (!isLocal && access.security.disableLocalAuth)
    throw new DatabaseError('Forbidden', "Local authorization is disabled: back up on the server's machine.");
  const given = String(request.headers.authorization);
  const dateMs = dateOfBackupSignature(given);
  if (dateMs === undefined)
    throw new DatabaseError(
      'Unauthorized',
      "The request lacks a dated signature; use the server's version of orrery backup.",
    );
  const signer = SIGNERS.find((kind) =>
    sameSecret(given, signBackupRequest(access.keys()[kind], request.body, dateMs)),
  );
  if (signer === undefined)
    throw new DatabaseError(
      'Unauthorized',
      "A backup needs the account's key; pass a read-write one with --key.",
    );
  if (Math.abs(runtime.nowMs() - dateMs) > VALID_MS)
    throw new DatabaseError(
      'Unauthorized',
      "The signature's date is over 15 minutes from the server's clock.",
    );
  return signer;
}

function isWellFormed(body: Json | undefined): boolean {
  if (!isJsonObject(body) || typeof body.id !== 'string' || !/^\w{1,64}$/.test(body.id)) return false;
  const areCounts = (...values: (Json | undefined)[]) =>
    values.every((value) => Number.isSafeInteger(value) && Number(value) >= 0);
  if (!areCounts(body.coveredMs ?? 0)) return false;
  switch (body.kind) {
    case 'restore':
      return (
        [body.target, body.call, body.bytes].every((one) => typeof one === 'string') && areCounts(body.offset)
      );
    case 'list':
      return isJsonObject(body.tails) && Number.isSafeInteger(body.revision);
    case 'entries':
      return areCounts(body.partition, body.fromLsn, body.toLsn);
    case 'stageEntries':
      return areCounts(body.partition, body.fromLsn, body.toLsn, body.offset);
    case 'checkpoint':
    case 'stageCheckpoint':
      return typeof body.name === 'string' && areCounts(body.offset);
    case 'verify':
      return typeof body.name === 'string';
    default:
      return body.kind === 'release';
  }
}
