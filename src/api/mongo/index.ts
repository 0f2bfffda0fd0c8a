/** The MongoDB API: the wire protocol and query language of MongoDB 7.0 over a region's engine. */
export {
  decodeDocument,
  encodeDocument,
  parseExtendedJson,
  toExtendedJson,
} from './bson/index.ts';
export { schemaWithoutHistory, schemaWithoutTtl } from './catalog/restored-schema.ts';
export { createMongoApi } from './mongo-api.ts';
export { SpanForecast } from './session/span-forecast.ts';
