/** The paths of resources, and how they compare. */

export const SUBSCRIPTION = '/subscriptions/{subscription}';

export const GROUP = `${SUBSCRIPTION}/resourceGroups/{group}`;

export const NAMESPACE = '/providers/Microsoft.DocumentDB';

export const ACCOUNT = `${GROUP}${NAMESPACE}/databaseAccounts/{account}`;

/** Resource Manager ignores case in names and ids. */
export function sameName(a: string, b: string): boolean {
  return a.toLowerCase() === b.toLowerCase();
}

/** Whether the id is the scope, or lies below it. */
export function isWithin(id: string, scope: string): boolean {
  return sameName(`${id}/`.slice(0, scope.length + 1), `${scope}/`);
}

export const GROUP_TYPE = 'Microsoft.Resources/resourceGroups';
export const DEPLOYMENT_TYPE = 'Microsoft.Resources/deployments';

/** In an id, types and names alternate, and `providers` introduces a namespace. */
export function typeOfId(id: string): string {
  const segments = id.split('/').filter(Boolean);
  let type = ['Microsoft.Resources'];
  for (let at = segments.length > 2 ? 2 : 0; at < segments.length; at += 2) {
    const [kind = '', name = ''] = segments.slice(at, at + 2);
    type = sameName(kind, 'providers') ? [name] : [...type, kind];
  }
  return type.join('/');
}
