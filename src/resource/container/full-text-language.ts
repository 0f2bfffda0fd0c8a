/** Languages whose words can be analysed, by the first part of their tags. */
export const FULL_TEXT_LANGUAGES = ['en', 'de', 'es', 'fr', 'it', 'pt'] as const;

export type FullTextLanguage = (typeof FULL_TEXT_LANGUAGES)[number];

/** By the low ten bits of a Windows locale id, such as 1033 for `en-US`. */
const LOCALE_IDS: Readonly<Record<number, FullTextLanguage>> = {
  7: 'de',
  9: 'en',
  10: 'es',
  12: 'fr',
  16: 'it',
  22: 'pt',
};

/** The language of a policy that names none. */
export const FULL_TEXT_LANGUAGE_DEFAULT = 'en-US';

/** The language of a tag such as `en-US`, ignoring its country part; undefined if it cannot be analysed. */
export function languageOfTag(tag: string): FullTextLanguage | undefined {
  if (/^\d{4,5}$/.test(tag)) return LOCALE_IDS[Number(tag) % 1024];
  const [language = ''] = tag.toLowerCase().split('-');
  return FULL_TEXT_LANGUAGES.find((each) => each === language);
}
