/**
 * Lowers `$text` and the geospatial operators to the engine's full-text and spatial indexes. These serve
 * until the sorted index of catalog/search-definition.ts is built, as after an upgrade.
 */
import { isJsonObject, type Json } from '../../../../base/index.ts';
import type { Filter } from '../../../../resource/index.ts';
import { isDoc, isNumeric, jsonOf, toNumber } from '../../bson/index.ts';
import { type FieldPaths, fieldPaths, languagePaths } from '../../catalog/field-paths.ts';
import type { Index } from '../../catalog/index-definition.ts';
import { indexedFormsOf, isIndexedText } from '../../match/index.ts';
import { anyOf, type Operator } from './lowering.ts';

const EARTH_METERS = 6_378_100;
const METERS_PER_DEGREE = (EARTH_METERS * Math.PI) / 180;
/** MongoDB measures on a sphere, the engine on the ellipsoid. */
const DISTANCE_MARGIN = 1.02;
/** A circle of up to this radius is convex, so it contains every shape whose vertices it contains. */
export const RADIUS_METERS_MAX = 5_000_000;

type Position = [longitude: number, latitude: number];

/** A circle that contains all matching points. */
interface Circle {
  readonly center: Position;
  readonly meters: number;
}

const isEnglish = (language: unknown): boolean => language === 'english' || language === 'en';

function otherLanguages(path: readonly string[]): Filter[] {
  const code = { value: 'en', isInclusive: false };
  const name = { value: 'english', isInclusive: false };
  return [
    { kind: 'range', path, to: code },
    { kind: 'range', path, from: code, to: name },
    { kind: 'range', path, from: name },
  ];
}

/**
 * Lowers `$text`. The engine's full-text index is English and skips arrays, so a document in another
 * language, or with its text in an array, is always a candidate.
 */
export function lowerText({ weights, spec }: Index, operators: readonly Operator[]): Filter | undefined {
  const options = new Map(operators);
  const search = options.get('$search');
  const languages = [options.get('$language') ?? 'en', spec.get('default_language')];
  if (typeof search !== 'string' || !languages.every(isEnglish)) return undefined;
  if (!isIndexedText(search)) return undefined;
  const text = search.normalize('NFD').replace(/\p{M}/gu, '');
  const also = indexedFormsOf(search);
  const terms: Filter[] = [];
  for (const field of weights?.keys() ?? []) {
    const paths = field === '$**' ? undefined : fieldPaths(field);
    if (paths === undefined) return undefined;
    terms.push({
      kind: 'words',
      path: paths.direct,
      text,
      match: 'any',
      ignoresDiacritics: true,
      findsParts: true,
      also,
    });
    terms.push(...languagePaths(paths, String(spec.get('language_override'))).flatMap(otherLanguages));
    for (const path of paths.inArrays) terms.push({ kind: 'defined', path });
  }
  return anyOf(terms);
}

/** The spatial index narrows down GeoJSON points; other shapes and legacy pairs are always candidates. */
export function lowerCircle({ direct }: FieldPaths, { center, meters }: Circle): Filter {
  const path = [...direct, 'type'];
  const point = { value: 'Point', isInclusive: false };
  const geometry = { type: 'Point', coordinates: center };
  return anyOf([
    { kind: 'near', path: direct, geometry, meters: meters * DISTANCE_MARGIN + 1 },
    { kind: 'missing', path },
    { kind: 'range', path, to: point },
    { kind: 'range', path, from: point },
  ]);
}

/** Undefined for an operator that is not geospatial, or that measures on a plane. */
export function circleOf([name, operand]: Operator): Circle | undefined {
  if (!isDoc(operand)) return undefined;
  const sphere = jsonOf(operand.get('$centerSphere') ?? null);
  if (Array.isArray(sphere)) {
    const [center] = positionsOf(sphere[0]);
    return center && { center, meters: Number(sphere[1]) * EARTH_METERS };
  }
  const geometry = jsonOf(operand.get('$geometry') ?? null);
  const positions = isJsonObject(geometry) && !geometry.crs ? positionsOf(geometry.coordinates) : [];
  const [center] = positions;
  if (center === undefined) return undefined;
  if (name === '$near' || name === '$nearSphere') {
    const limit = operand.get('$maxDistance');
    return { center, meters: isNumeric(limit) ? toNumber(limit) : Infinity };
  }
  if (name !== '$geoWithin' && name !== '$geoIntersects') return undefined;
  // Distance in degrees never underestimates distance on the sphere.
  const degrees = positions.reduce(
    (most, [x, y]) => Math.max(most, Math.hypot(x - center[0], y - center[1])),
    0,
  );
  return { center, meters: degrees * METERS_PER_DEGREE };
}

function positionsOf(coordinates: Json | undefined): Position[] {
  if (!Array.isArray(coordinates)) return [];
  const [x, y] = coordinates;
  return typeof x === 'number' && typeof y === 'number' ? [[x, y]] : coordinates.flatMap(positionsOf);
}
