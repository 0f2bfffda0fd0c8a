/** Reloads a certificate that a renewer replaces, and warns before it expires. */
import { X509Certificate } from 'node:crypto';
import type { Logger } from '../../base/index.ts';
import { type Cancel, checkCertificate, type Runtime, type ServedCertificate } from '../../runtime/index.ts';

export interface CertificateWatchOptions {
  readonly runtime: Runtime;
  /** Absent in a child node: its server logs the same events. */
  readonly logger?: Pick<Logger, 'info' | 'warn'>;
  /** Begins each log line, such as "the certificate of --tls-cert". */
  readonly name: string;
  /** What the operator should do before the certificate expires. */
  readonly remedy: string;
  /** Reads the current files. Absent: only a restart renews the certificate. */
  readonly load?: (() => Promise<ServedCertificate>) | undefined;
}

/** Reading the files also notices a swapped symbolic link, which a file watch misses. */
const POLL_MS = 2_000;
const DAY_MS = 86_400_000;
const WARNING_MS_MAX = 30 * DAY_MS;

/** Replaces the fields of `served` in place, where listeners read them for each new connection. */
export function watchCertificate(served: ServedCertificate, options: CertificateWatchOptions): Cancel {
  const { runtime, logger, name, remedy, load } = options;
  let nextWarningMs = 0;
  let failures = 0;
  let cancel: Cancel | undefined;
  let isCancelled = false;
  let validity = validityOf(served);
  const reload = async (read: () => Promise<ServedCertificate>): Promise<void> => {
    const renewed = await read();
    if (renewed.cert === served.cert) return;
    checkCertificate(renewed);
    validity = validityOf(renewed);
    Object.assign(served, renewed);
    nextWarningMs = 0;
    logger?.info(`${name} was reloaded; it is valid until ${validity.end}`);
  };
  const check = async (): Promise<void> => {
    try {
      if (load !== undefined) await reload(load);
      failures = 0;
    } catch (error) {
      // A single failure may only mean that the read fell between a renewer's writes of the two files.
      if (++failures === 2)
        logger?.warn(`${name} cannot be reloaded, so the former one stays in use: ${Object(error).message}`);
    }
    const nowMs = runtime.nowMs();
    if (nowMs >= Math.max(validity.warnFromMs, nextWarningMs)) {
      const hasExpired = nowMs >= validity.endMs;
      logger?.warn(`${name} ${hasExpired ? 'expired' : 'expires'} on ${validity.end}; ${remedy}`);
      nextWarningMs = Math.min(nowMs + DAY_MS, hasExpired ? Infinity : validity.endMs);
    }
    if (!isCancelled) cancel = runtime.after(POLL_MS, () => void check());
  };
  void check();
  return () => {
    isCancelled = true;
    cancel?.();
  };
}

/** Renewers act when a third of the lifetime is left, so the warnings begin at a quarter. */
function validityOf({ cert }: ServedCertificate): { end: string; endMs: number; warnFromMs: number } {
  const { validFrom, validTo } = new X509Certificate(cert);
  const endMs = Date.parse(validTo);
  const warningMs = Math.min(WARNING_MS_MAX, (endMs - Date.parse(validFrom)) / 4);
  return { end: new Date(endMs).toISOString(), endMs, warnFromMs: endMs - warningMs };
}
