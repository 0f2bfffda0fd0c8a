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

/** Why a region's name is invalid; undefined if it is valid. */
export function regionNameProblem(name: string): string | undefined {
  if (name.length <= CHARACTERS_MAX && /^[\p{L}\p{N}][\p{L}\p{N} ._-]*$/u.test(name)) return undefined;
  return (
    `'${name.slice(0, 80)}' is not a region name; use at most ${CHARACTERS_MAX} letters, digits, spaces, ` +
    'dots, dashes and underscores'
  );
}
