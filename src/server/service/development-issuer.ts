/** The routes that `az login` and Azure's identity libraries need: discovery and client credentials. */
import { ISSUER_PATHS } from '../../api/management/index.ts';
import { jsonResponse, urlOf } from '../../api/protocol/index.ts';
import type { AccountAccess } from '../../region/index.ts';
import type { HttpRequest, HttpResponse } from '../../runtime/index.ts';
import { kindOfKey, rightsOfKey } from './sign-in.ts';

const MANAGEMENT_HOSTS = ['management.azure.com', 'management.core.windows.net'];

/** `path` is one of `ISSUER_PATHS`. The URLs in responses begin with `root`. */
export async function serveIssuer(
  access: AccountAccess,
  request: HttpRequest,
  path: string,
  root: URL,
): Promise<HttpResponse> {
  if (ISSUER_PATHS.token.test(path)) return grantToken(access, request, root);
  const { href } = root;
  const tenant = ISSUER_PATHS.discovery.exec(path)?.[1];
  if (tenant === undefined) return describeCloud(href);
  const issuer = href + tenant;
  // Clients insist on all of these, though the client credentials grant uses only the token endpoint.
  return jsonResponse({
    issuer,
    token_endpoint: `${issuer}/oauth2/token`,
    authorization_endpoint: `${issuer}/oauth2/authorize`,
    jwks_uri: `${issuer}/discovery/keys`,
    grant_types_supported: ['client_credentials'],
  });
}

/** Every endpoint is this listener, so that a client sends nothing elsewhere. */
function describeCloud(href: string): HttpResponse {
  return jsonResponse({
    name: 'Orrery',
    resourceManager: href,
    microsoftGraphResourceId: href,
    galleryEndpoint: href,
    graphEndpoint: href,
    portalEndpoint: href,
    // Terraform does not start without these two, though nothing serves them.
    suffixes: { storage: 'storage.localhost', keyVaultDns: 'vault.localhost' },
    authentication: {
      // With a login endpoint other than `adfs`, clients ask the public cloud about it.
      loginEndpoint: `${href}adfs`,
      audiences: [href],
      // With other values, Terraform takes the server for Azure Stack and refuses it.
      tenant: 'common',
      identityProvider: 'AAD',
    },
  });
}

/** The client's secret is an account key, and its id becomes the token's principal. */
async function grantToken(access: AccountAccess, request: HttpRequest, root: URL): Promise<HttpResponse> {
  const form = new URLSearchParams(request.body.toString());
  const refuse = (status: number, error: string, description: string) =>
    jsonResponse({ error, error_description: description }, status);
  if (form.get('grant_type') !== 'client_credentials')
    return refuse(400, 'unsupported_grant_type', 'Only client_credentials is supported.');
  const principal = form.get('client_id') ?? '';
  const kind = access.isKeyPublic ? 'primary' : kindOfKey(access, form.get('client_secret') ?? '');
  if (kind === undefined || !/^\S{1,256}$/.test(principal))
    return refuse(401, 'invalid_client', 'Give a client id, and a key of the default account as its secret.');
  const host = /https?:\/\/([^/\s]+)/.exec(form.get('scope') ?? form.get('resource') ?? '')?.[1] ?? '';
  const plane = [root.host, urlOf(request).host, ...MANAGEMENT_HOSTS].includes(host) ? 'management' : 'data';
  if (plane === 'data' && !rightsOfKey(kind).includes('administer'))
    return refuse(400, 'invalid_scope', 'A data-plane token needs a read-write key.');
  const tokens = await access.tokens();
  return jsonResponse(await tokens.issue(plane, principal, access.fingerprint(access.keys()[kind])));
}
