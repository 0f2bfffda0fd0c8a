/**
 * Texts of any length in headers. Clients on Node.js refuse an answer with more than 16 KiB of headers,
 * though all that it tells of has happened: so what is too long is told in part.
 */

/** Characters for one text as it is sent: session token, continuation and others need the rest. */
const SENT_MAX = 12 << 10;

/** The text, percent-encoded, as far as it fits. */
export function headerText(text: string): string {
  let sent = '';
  for (const character of text) {
    // Half a surrogate pair has no such form. A text that was cut may end with one.
    const next = encodeURIComponent(/\p{Surrogate}/u.test(character) ? '\ufffd' : character);
    if (sent.length + next.length > SENT_MAX) break;
    sent += next;
  }
  return sent;
}

/** Takes the first members of a list. */
export type Shorten = <T>(list: readonly T[]) => readonly T[];

/**
 * JSON, percent-encoded unless told otherwise; `make` has to put its lists through `shorten`, and nothing
 * else may be long.
 */
export function headerJson(
  make: (shorten: Shorten) => object,
  encode: (text: string) => string = encodeURIComponent,
): string {
  for (let share = 1; ; share /= 2) {
    const value = make((list) => list.slice(0, Math.floor(list.length * share)));
    const sent = encode(JSON.stringify(value));
    if (sent.length <= SENT_MAX) return sent;
  }
}
