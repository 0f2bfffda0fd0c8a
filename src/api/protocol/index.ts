/** The contract between the server and the APIs. Every API may import it. */

export { odataError } from './odata-error.ts';
export {
  type Api,
  type ApiContext,
  type ApiFactory,
  type ApiKey,
  type ApiName,
  type ConnectionApi,
  type HttpApi,
  type RegionAddress,
  type Statement,
  StatementError,
  type StatementResult,
} from './protocol.ts';
