/** When this node last ran a command of each logical session, for `$listLocalSessions`. */
import { Binary, isDoc, type MaybeValue } from '../bson/index.ts';

const SESSIONS_MAX = 100_000;
const UUID_BYTES = 16;

export class SessionUses {
  /** By the bytes of the session's UUID, as Latin-1. */
  readonly #lastUseMs = new Map<string, number>();

  note(lsid: MaybeValue, nowMs: number): void {
    const key = keyOfSession(lsid);
    if (key !== undefined && (this.#lastUseMs.size < SESSIONS_MAX || this.#lastUseMs.has(key)))
      this.#lastUseMs.set(key, nowMs);
  }

  /** Forgets the given sessions, or all. */
  end(lsids?: readonly MaybeValue[]): void {
    if (lsids === undefined) this.#lastUseMs.clear();
    for (const lsid of lsids ?? []) this.#lastUseMs.delete(keyOfSession(lsid) ?? '');
  }

  forgetBefore(timeMs: number): void {
    for (const [key, lastUseMs] of this.#lastUseMs) if (lastUseMs < timeMs) this.#lastUseMs.delete(key);
  }

  list(): { readonly id: Binary; readonly lastUseMs: number }[] {
    return [...this.#lastUseMs].map(([key, lastUseMs]) => ({
      id: new Binary(Buffer.from(key, 'latin1'), 4),
      lastUseMs,
    }));
  }
}

function keyOfSession(lsid: MaybeValue): string | undefined {
  const id = isDoc(lsid) ? lsid.get('id') : undefined;
  return id instanceof Binary && id.bytes.length === UUID_BYTES ? id.bytes.toString('latin1') : undefined;
}
