/** The catalogue of regions, with each one's cloud and data residency boundary. */
import {
  cloudOf,
  coordinatesOf,
  displayedRegionName,
  REGION_NAMES,
  SOVEREIGN_CLOUDS,
} from '../../../account/index.ts';
import { ProviderError } from '../http/errors.ts';

export type Location = {
  readonly name: string;
  readonly latitude: number;
  readonly longitude: number;
  readonly cloud: string;
  readonly boundary: string;
};

/**
 * The data residency boundaries whose name is not the first word of their regions' names. Each sovereign
 * cloud is a boundary.
 */
const BOUNDARIES = {
  ...SOVEREIGN_CLOUDS,
  US: / US\b/,
  EU: /Europe|^(Austria|Belgium|France|Germany|Italy|Poland|Spain|Sweden) /,
  EFTA: /^(Norway|Switzerland)/,
  India: /India/,
  Singapore: /^Southeast Asia/,
  'Hong Kong': /^East Asia/,
  'New Zealand': /^New Zealand/,
  'South Africa': /^South Africa/,
};

export const LOCATIONS: readonly Location[] = REGION_NAMES.map((name) => {
  const [latitude, longitude] = coordinatesOf(name);
  const area = Object.entries(BOUNDARIES).find(([, pattern]) => pattern.test(name))?.[0];
  return { name, latitude, longitude, cloud: cloudOf(name), boundary: area ?? name.replace(/ .*/, '') };
});

export function findLocation(given: string): Location | undefined {
  return LOCATIONS.find(({ name }) => name === displayedRegionName(given));
}

/** @throws ProviderError 400 */
export function locationNamed(given: string): Location {
  const location = findLocation(given);
  if (location !== undefined) return location;
  throw new ProviderError(
    400,
    'LocationNotAvailableForResourceType',
    `The location '${given}' is not available.`,
  );
}
