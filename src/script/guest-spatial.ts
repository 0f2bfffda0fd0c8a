/** `__.spatial`: its guest half, and the host function behind it, which runs on the script's own thread. */
import type { Json, Steps } from '../base/index.ts';
import {
  EARTH,
  isShapeWithinSteps,
  PLANE,
  parseShapeSteps,
  shapeDistanceSteps,
  shapesIntersectSteps,
} from '../index/index.ts';

/**
 * The limit on the JSON text of one call, in characters. Parsed shapes live on the thread's heap, outside the
 * sandbox.
 */
export const SPATIAL_CHARACTERS_MAX = 1 << 20;

export const GUEST_SPATIAL = `
collection.spatial = {};
[['distance', 2], ['within', 2], ['intersects', 2], ['isValid', 1], ['isValidDetailed', 1]]
  .forEach(function (each) {
    collection.spatial[each[0]] = function () {
      var call = [each[0], input.geospatialType];
      for (var place = 0; place < each[1]; place++) {
        if (typeof arguments[place] !== 'object') {
          throw Error(400, 'Argument ' + (place + 1) + ' of ' + each[0] + ' must be a GeoJSON object.');
        }
        call.push(arguments[place]);
      }
      var text = stringify(call);
      if (text.length > ${SPATIAL_CHARACTERS_MAX}) throw Error(413, 'The geometries are too large.');
      return parse(spatial(text))[0];
    };
  });
`;

/** Evaluates `[name, geospatialType, first, second]`. A relation with an invalid shape is undefined. */
export function* spatialSteps(call: Json): Steps<Json | undefined> {
  const [name, type, first = null, second = null] = Array.isArray(call) ? call : [];
  const surface = type === 'Geometry' ? PLANE : EARTH;
  const a = yield* parseShapeSteps(first, surface);
  if (name === 'isValid') return a.kind === 'shape';
  if (name === 'isValidDetailed') {
    return a.kind === 'shape' ? { valid: true } : { valid: false, reason: a.reason };
  }
  const b = yield* parseShapeSteps(second, surface);
  if (a.kind !== 'shape' || b.kind !== 'shape') return undefined;
  if (name === 'distance') return yield* shapeDistanceSteps(a.shape, b.shape);
  return yield* (name === 'within' ? isShapeWithinSteps : shapesIntersectSteps)(a.shape, b.shape);
}
