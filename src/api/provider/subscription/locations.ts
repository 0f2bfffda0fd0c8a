/** The catalogue of regions, with each one's cloud and data residency boundary. */
import { coordinatesOf, displayedRegionName, REGION_NAMES } from '../../../account/index.ts';
import { ProviderError } from '../http/errors.ts';

export type Location = {
  readonly name: string;
  readonly latitude: number;
  readonly longitude: number;
  readonly cloud: string;
  readonly boundary: string;
};

/** Each sovereign cloud is also a boundary. */
const SOVEREIGN_CLOUDS = { China: /^China/, Germany: /^Germany (Central|Northeast)$/, USGov: /^US Gov/ };

/** The boundaries that are not the first word of their regions' names. */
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
  const within = (areas: Record<string, RegExp>) =>
    Object.keys(areas).find((area) => areas[area]?.test(name));
  const boundary = within(BOUNDARIES) ?? name.replace(/ .*/, '');
  return { name, latitude, longitude, cloud: within(SOVEREIGN_CLOUDS) ?? 'Public', boundary };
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
