import { REGION_NAMES } from './region-map.ts';

const CHARACTERS_MAX = 64;

/** Clients compare region names without case and spaces, so two names that differ only there are one. */
export function foldedRegionName(name: string): string {
  return name.toLowerCase().replaceAll(/\s/g, '');
}

const DISPLAY_NAMES = new Map(REGION_NAMES.map((name) => [foldedRegionName(name), name]));

/** `eastus` is `East US`; names that are not known stay as they are. */
export function displayedRegionName(name: string): string {
  return DISPLAY_NAMES.get(foldedRegionName(name)) ?? name.trim();
}

/** The spelling that `names` has for a region; `name` itself if the region is not among them. */
export function spellingAmong(names: readonly string[], name: string): string {
  const folded = foldedRegionName(name);
  return names.find((one) => foldedRegionName(one) === folded) ?? name;
}

/**
 * A region's name as the user spelled it for the new account. It names the Cassandra data center and the
 * MongoDB tag, because drivers compare those with their own settings letter by letter.
 */
export function givenRegionName(
  { regionSpellings = [] }: { readonly regionSpellings?: readonly string[] },
  region: string,
): string {
  return spellingAmong(regionSpellings, region);
}

/** Why a region's name is invalid; undefined if it is valid. */
export function regionNameProblem(name: string): string | undefined {
  if (name.length <= CHARACTERS_MAX && /^[\p{L}\p{N}][\p{L}\p{N} ._-]*$/u.test(name)) return undefined;
  return (
    `'${name.slice(0, 80)}' is not a region name; use at most ${CHARACTERS_MAX} letters, digits, spaces, ` +
    'dots, dashes and underscores'
  );
}
