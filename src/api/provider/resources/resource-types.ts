/** The types of resource that a PUT creates, as the route table has them. */

import { ACCOUNT_ROUTES } from '../accounts/account-routes.ts';
import { MONGO_USER_ROUTES } from '../accounts/mongo-user-routes.ts';
import { ROLE_ROUTES } from '../accounts/role-routes.ts';
import { DATABASE_ROUTES } from '../databases/database-routes.ts';
import { SCRIPT_ROUTES } from '../databases/script-routes.ts';
import { DEPLOYMENT_TYPE, GROUP, GROUP_TYPE, sameName, typeOfId } from '../http/paths.ts';
import { INSIGHTS_ALERT_ROUTES } from '../monitoring/insights-alerts.ts';
import { POLICY_ROUTES } from '../subscription/policy-routes.ts';

export const LOCK_TYPE = 'Microsoft.Authorization/locks';
/** The route paths of the resources in a resource group, without locks and deployments. */
export const RESOURCE_PATHS: readonly string[] = [
  ACCOUNT_ROUTES,
  DATABASE_ROUTES,
  SCRIPT_ROUTES,
  ROLE_ROUTES,
  MONGO_USER_ROUTES,
  INSIGHTS_ALERT_ROUTES,
  POLICY_ROUTES,
]
  .flat()
  .filter(({ method, path }) => method === 'PUT' && path.startsWith(`${GROUP}/`) && !path.endsWith('{rest}'))
  .map(({ path }) => path);

export const RESOURCE_TYPES: readonly string[] = [
  ...RESOURCE_PATHS.map(typeOfId),
  LOCK_TYPE,
  DEPLOYMENT_TYPE,
  GROUP_TYPE,
];

export function isKnownType(type: string): boolean {
  return RESOURCE_TYPES.some((known) => sameName(known, type));
}
