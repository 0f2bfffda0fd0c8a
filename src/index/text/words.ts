/**
 * Splits a text into lower-case words. A long text is processed in pieces, with the same result as a whole.
 */

/**
 * A word is letters, digits and marks, with apostrophes inside. Chinese and Japanese are written without
 * spaces, so each of their characters is a word, and a phrase search finds the real words.
 */
const IDEOGRAPH = '[\\p{Script=Han}\\p{Script=Hiragana}]';
const WORD = new RegExp(
  `${IDEOGRAPH}|(?:(?!${IDEOGRAPH})[\\p{L}\\p{N}\\p{M}])+(?:['’](?:(?!${IDEOGRAPH})[\\p{L}\\p{M}])+)*`,
  'gu',
);
const ASCII_WORD = /[a-z0-9]+(?:'[a-z]+)*/g;
const ASCII_ONLY = /^[\0-\x7f]*$/;

/** No language has longer words. A longer one, such as encoded data, is truncated as in an index key. */
export const WORD_LENGTH_MAX = 128;
const BEGINNING = new RegExp(`^.{${WORD_LENGTH_MAX}}`, 'su');

/** The UTF-16 units processed between two yields; a piece may have up to twice as many. */
export const PIECE = 4_096;
/**
 * A character whose normalization and case need no context. It does not combine with the previous one, is not
 * a sigma, and is not skipped by the final-sigma rule (as marks, the apostrophe, `.` and `:` are). A text can
 * be cut between two such characters.
 */
const PLAIN =
  '(?:[A-ZА-ЯΑ-ΡΤ-Ω \\t\\r\\n!"#$%&()*+,\\-/;<=>?@[\\\\\\]_{|}~]|' +
  // Vowels and ends of Korean syllables, and of Kirat Rai, combine though they are letters.
  '(?![\\u1160-\\u11ff\\u{16d40}-\\u{16d7f}]|\\p{Changes_When_NFKC_Casefolded})' +
  '[\\p{Ll}\\p{Lo}\\p{Nd}\\p{So}])';
const CUT = new RegExp(`${PLAIN}(?=${PLAIN})`, 'u');
/** Normalization sorts the marks on one letter, in time that is quadratic in their number. */
const MANY_MARKS = /[\p{M}ﾞﾟ]{64}/u;
const STRETCH = /.{1,256}/gsu;
const HIGH_SURROGATE = /[\ud800-\udbff]$/;

/**
 * Yields the words of each piece in turn. Every piece but the last has at least `length` UTF-16 units, and
 * all have fewer than twice as many.
 */
export function* wordsByPieces(text: string, length = PIECE): Generator<readonly string[], void, undefined> {
  let open = '';
  for (let from = 0; from < text.length;) {
    const end = endOfPiece(text, from, length);
    const piece = open + lowerCase(text.slice(from, end));
    const words: string[] = piece.match(ASCII_ONLY.test(piece) ? ASCII_WORD : WORD) ?? [];
    const last = words.at(-1);
    open = '';
    if (last !== undefined && end < text.length && piece.endsWith(last)) {
      words.pop();
      open = beginningOf(last);
    }
    yield words;
    from = end;
  }
}

function endOfPiece(text: string, from: number, length: number): number {
  if (text.length - from <= length) return text.length;
  const most = from + 2 * length - 1;
  const cut = CUT.exec(text.slice(from + length - 1, most));
  if (cut !== null) return from + length - 1 + cut.index + cut[0].length;
  // No real text has thousands of marks or sigmas in a row. Cut it at an arbitrary but deterministic point.
  if (most >= text.length) return text.length;
  return HIGH_SURROGATE.test(text.slice(from, most)) ? most - 1 : most;
}

function lowerCase(text: string): string {
  if (ASCII_ONLY.test(text)) return text.toLowerCase();
  // Compatibility forms (full width, ligatures) are the same word to a reader.
  const normal = MANY_MARKS.test(text)
    ? text.replace(STRETCH, (stretch) => stretch.normalize('NFKC'))
    : text.normalize('NFKC');
  return normal.toLowerCase();
}

/**
 * Shortens a word that continues in the next piece. It keeps the prefix that counts, and whether the word has
 * an apostrophe, after which no digit can continue it.
 */
function beginningOf(word: string): string {
  const beginning = BEGINNING.exec(word)?.[0];
  if (beginning === undefined) return word;
  return beginning + (/['’]/.test(word) ? "a'a" : 'a');
}
