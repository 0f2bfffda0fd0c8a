import { MANAGEMENT_ROUTES } from '../../../src/api/management/index.ts';
import { PROVIDER_ROUTES } from '../../../src/api/provider/index.ts';

/** A request line for each route of the management API's router, with `x` for each parameter. */
export const MANAGEMENT_LINES = MANAGEMENT_ROUTES.map(({ method, pattern }) => {
  const path = pattern.source
    .replace(/\(\?:.*\)\?/, '')
    .replaceAll(/\((\w*)[^)]*\)/g, (_, word) => word || 'x')
    .replaceAll(/[\\^$]/g, '');
  if (!pattern.test(path)) throw new Error(`${path} is no path of ${pattern}`);
  return `${method} ${path}`;
});

/** The same for all routes that need sign-in or belong to a router. */
export const ROUTE_LINES = [
  'GET /audit',
  // Every resource has the same routes for locks, so those of the account stand for the ones below it.
  ...PROVIDER_ROUTES.filter(
    ({ path }) => !/\{(account|name|policy)\}\/.+\/providers\/.+\/locks/.test(path),
  ).map(({ method, path }) => `${method} ${path.replaceAll(/\{\w+\}/g, 'x')}`),
  ...MANAGEMENT_LINES,
];
