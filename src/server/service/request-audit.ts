/** Decides which requests enter the audit log, and with what fields. */
import { unescape as unescapePath } from 'node:querystring';
import { BACKUP_SIGNER_HEADER } from '../../api/management/index.ts';
import type { Caller } from '../../api/protocol/index.ts';
import type { Json, JsonObject } from '../../base/index.ts';
import type { HttpRequest, HttpResponse, Runtime } from '../../runtime/index.ts';
import { changesMetadata, isBackup, isData, isRead, pathOf } from './request-kinds.ts';

const AUDITED_BODY_BYTES_MAX = 4096;
/** A deployment may hold secure parameters, and a template their defaults. */
const DEPLOYMENT_PATH = /\/(deployments|calculateTemplateHash)(\/|$)/i;
const TEXT_LENGTH_MAX = 512;
/** A running backup is recorded once in each period. */
const PERIOD_MS = 15 * 60_000;
/** The most refusals recorded in one period. Anyone can cause one, and must not be able to fill the disk. */
const REFUSALS_MAX = 1000;

export class RequestAudit {
  readonly #runtime: Pick<Runtime, 'monotonicMs'>;
  readonly #backups = new Set<string>();
  #periodEndMs = 0;
  #refusals = 0;
  #unrecorded = 0;

  constructor(runtime: Pick<Runtime, 'monotonicMs'>) {
    this.#runtime = runtime;
  }

  /** The entry for an answered request, if it gets one. `caller` is undefined unless it was admitted. */
  entryOf(request: HttpRequest, response: HttpResponse, caller: Caller | undefined): JsonObject | undefined {
    if (this.#runtime.monotonicMs() >= this.#periodEndMs) {
      this.#periodEndMs = this.#runtime.monotonicMs() + PERIOD_MS;
      this.#refusals = 0;
      this.#backups.clear();
    }
    const details = this.#detailsOf(request, response, caller);
    if (details === undefined) return undefined;
    const forwardedFor = request.headers['x-forwarded-for'];
    const unrecordedRefusals = this.#unrecorded;
    this.#unrecorded = 0;
    return {
      caller: caller?.name ?? 'anonymous',
      address: request.peer ?? '',
      ...(forwardedFor && { forwardedFor: String(forwardedFor).slice(-TEXT_LENGTH_MAX) }),
      method: request.method,
      path: pathOf(request),
      status: response.status,
      body: null,
      ...details,
      ...(unrecordedRefusals > 0 && { unrecordedRefusals }),
    };
  }

  #detailsOf(
    request: HttpRequest,
    { status, headers }: HttpResponse,
    caller: Caller | undefined,
  ): JsonObject | undefined {
    if (headers.includes(BACKUP_SIGNER_HEADER))
      return this.#backup(request, `${headers[headers.indexOf(BACKUP_SIGNER_HEADER) + 1]} key`);
    if (caller !== undefined && !isBackup(request))
      return isAudited(request) ? { body: auditedBody(request) } : undefined;
    if (status !== 401 && status !== 403) return undefined;
    if (++this.#refusals <= REFUSALS_MAX) return { path: pathOf(request).slice(0, TEXT_LENGTH_MAX) };
    this.#unrecorded += 1;
    return undefined;
  }

  #backup(request: HttpRequest, caller: string): JsonObject | undefined {
    const { kind, id, run, target } = JSON.parse(request.body.toString());
    const name = JSON.stringify([pathOf(request), request.peer, caller, id, run]);
    const isKnown = this.#backups.has(name);
    if (kind === 'release') this.#backups.delete(name);
    else this.#backups.add(name);
    return isKnown
      ? undefined
      : { caller, body: { kind, id, ...(target && { target: target.slice?.(0, TEXT_LENGTH_MAX) }) } };
  }
}

/** Whether the request changes something or discloses keys. */
function isAudited(request: HttpRequest): boolean {
  if (isRead(request)) return /\/readonlykeys\/*$/i.test(unescapePath(pathOf(request)));
  return !isData(request) || changesMetadata(request);
}

/** The JSON body with its URLs cut down to their hosts, since a webhook's address may hold a secret. */
function auditedBody(request: HttpRequest): Json {
  const { body } = request;
  if (DEPLOYMENT_PATH.test(unescapePath(pathOf(request)))) return null;
  if (body.length > AUDITED_BODY_BYTES_MAX) return `(${body.length} bytes)`;
  const isUrl = (value: Json): value is string => typeof value === 'string' && /^https?:\/\//i.test(value);
  try {
    return JSON.parse(body.toString(), (_, value: Json) => (isUrl(value) ? new URL(value).origin : value));
  } catch {
    return null;
  }
}
