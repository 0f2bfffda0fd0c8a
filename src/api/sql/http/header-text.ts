/**
 * Fits texts of any length into response headers. Clients on Node.js reject a response with more than 16 KiB
 * of headers, even though the operation has taken effect. So a text that is too long is truncated.
 */

/** The most characters of one encoded text. The session token, continuation and others need the rest. */
const SENT_MAX = 12 << 10;

/** The text, percent-encoded, as far as it fits. */
export function headerText(text: string): string {
  let sent = '';
  for (const character of text) {
    // A lone surrogate cannot be percent-encoded, and a truncated text may end with one.
    const next = encodeURIComponent(/\p{Surrogate}/u.test(character) ? '\ufffd' : character);
    if (sent.length + next.length > SENT_MAX) break;
    sent += next;
  }
  return sent;
}

/** Takes the first members of a list. */
export type Shorten = <T>(list: readonly T[]) => readonly T[];

/**
 * Encodes the JSON that `make` builds, and halves its lists until it fits a header. `make` must pass its
 * lists through `shorten`, and nothing else in its result may be long.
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
