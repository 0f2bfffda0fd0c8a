/** The contract between the server and the APIs. Every API may import it. */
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
