/**
 * The one table of what particular clients need. Handlers ask for a trait, and never read the user agent.
 * When you add a trait for one client, check whether the others have it too.
 */
import { WeightedCache } from '../../base/index.ts';
import type { HttpRequest } from '../../runtime/index.ts';

const DOTNET = /cosmos-netstandard-sdk\//;
const GO = /azsdk-go-azcosmos\//;
/** The `database/sql` driver gocosmos sends the default of Go's HTTP library. */
const GOCOSMOS = /^Go-http-client\//;
const JAVA = /azsdk-java-cosmos\//;
const JAVA_FROM_4_79 = /azsdk-java-cosmos\/(?![0-3]\.|4\.(?:[0-6]?\d|7[0-8])\.)/;
const JAVASCRIPT = /azure-cosmos-js\//;
const JAVASCRIPT_FROM_4 = /azure-cosmos-js\/(?![0-3]\.)/;
const JAVASCRIPT_BEFORE_4_10_1 = /azure-cosmos-js\/(?:[0-3]\.|4\.\d\.|4\.10\.0)/;
const JAVASCRIPT_BEFORE_4_10_4 = /azure-cosmos-js\/(?:[0-3]\.|4\.\d\.|4\.10\.[0-3]\b)/;
/** The asynchronous client appends `-async`. */
const PYTHON = /azsdk-python-cosmos/;
/** It ends with flags in hexadecimal, whose lowest bit says that it knows of per-partition failover. */
const PYTHON_BY_RANGE = /azsdk-python-cosmos.*\| F[\dA-F]*[13579BDF]$/;
const RUST = /azsdk-rust-cosmos/;
const RUST_BEFORE_1 = /azsdk-rust-(?:data_)?cosmos\/0\./;
const TABLES_JAVASCRIPT = /azsdk-js-/;
const GREMLIN_JAVA = /Gremlin-Java\./;
/** This driver sends the user agent of its platform, if there is one. */
const GREMLIN_JAVASCRIPT = /Gremlin-Javascript\.|^(?:Mozilla|Node\.js|Deno|Bun)\//;
/** Python, .NET and Go. */
const GREMLIN_OTHERS = /Gremlin(?!-Java)[-.]/;

const TRAITS = {
  // Responses

  /** Parses only one session token, and sends a parent's continuation to each child after a split. */
  readsOneRange: [DOTNET, JAVA],
  /** Has one ETag field in a batch operation, which for a read means `If-None-Match`. */
  hasOneBatchEtag: [DOTNET, JAVA],
  /** Fails on a response that lacks one of Azure's diagnostic headers (replica-headers.ts). */
  requiresReplicaHeaders: [RUST_BEFORE_1],
  /** In direct mode, decodes one frame from each TLS record, and adds the range id to a session token. */
  needsSeparateFrames: [JAVA],
  /** Asks a recreated container for the deleted one's ranges, unless it is told (address-handlers.ts). */
  keepsDeletedRanges: [DOTNET],
  /** Mixes a deleted container's session tokens into its successor's, unless a response has a `_self`. */
  filesTokensBySelf: [PYTHON],

  // Retries

  /** Leaves its region after a 503, and its change feed processor gives up its lease (brief-outages.ts). */
  givesUpAtUnavailable: [DOTNET],
  /**
   * Tries the other regions after 404/1002, and tells the application when it drops a session token, which it
   * does only if its last attempt got 404/1002. Other clients drop it in silence, so they have to wait.
   */
  movesWithSession: [DOTNET],
  /** Sends a write again after a lost reply, or to hedge it, always with the same activity id. */
  repeatsWrites: [DOTNET],
  /** After 403/3, tries the other regions, and remembers the range's write region (range-writers.ts). */
  followsRanges: [JAVA_FROM_4_79, PYTHON_BY_RANGE],
  /** Finds no range for a partition key such as 0, `false` or the empty text, and then throws at 403/3. */
  missesFalsyKeys: [PYTHON],

  // The change feed

  /** Parses an ETag as a 64-bit integer. */
  parsesEtag: [JAVA],
  /** Names a merged range without bounds, so the ETag must say which part the reader follows. */
  omitsFeedBounds: [GO],
  /** Keeps a reader's ETag when the container is recreated, so an LSN must identify its container. */
  keepsDeletedEtag: [DOTNET, JAVASCRIPT, PYTHON, RUST],
  /** Sends no rid, and reloads a recreated container's ranges only after 410/1002 (stale-readers.ts). */
  keepsDeletedFeedRanges: [GO, JAVASCRIPT],
  /** Takes a reader's ETag along when it learns of a recreated container (stale-readers.ts). */
  resendsDeletedEtag: [JAVA],
  /** Subtracts `_lsn` from the session token's LSN, so both must count all writes of a merged range. */
  estimatesLag: [DOTNET, JAVA],

  // Query plans

  /** Merges sorted rows before it groups them, so it can combine sorted groups itself. */
  keepsGroupOrder: [DOTNET],
  /** Merges MAKELIST and MAKESET, but does not announce `ListAndSetAggregate`. */
  mergesListsUnannounced: [DOTNET],
  /** Fills in a hybrid plan's placeholders only if the plan asks for statistics. */
  fillsOnlyWithStatistics: [PYTHON],
  /** Sends a plan's query to all ranges, also when the first one answers for the whole container. */
  ignoresPlanRanges: [GOCOSMOS],

  // Pages of queries

  /** Retries a range forever after 410/1002, so the server follows splits and merges (merged-order.ts). */
  retriesGoneRange: [JAVASCRIPT_BEFORE_4_10_4],
  /** Repeats or loses rows after 410/1002, so the server keeps serving the former range (python-pages.ts). */
  restartsGoneRange: [PYTHON],
  /** Makes tokens of its own, which it misreads after a merge (query-control-tokens.ts). */
  hasQueryControlTokens: [JAVASCRIPT_BEFORE_4_10_4],
  /** Takes an empty page of groups for the last one (empty-pages.ts). */
  endsAtEmptyGroups: [JAVASCRIPT_FROM_4],
  /** Takes an empty page of a ranking for the last one (empty-pages.ts). */
  endsAtEmptyRanking: [JAVASCRIPT_BEFORE_4_10_1],

  // Table

  /** Cannot tell `1.0` from `1` in JSON, so a whole double needs its type annotation. */
  losesWholeDoubles: [TABLES_JAVASCRIPT],

  // Gremlin, whose drivers fail on a type that they do not know

  /** Reads the type of trees. The others get nested maps. */
  readsTrees: [GREMLIN_JAVA],
  /** Reads none of the extended types of numbers and times. */
  lacksExtendedTypes: [GREMLIN_JAVASCRIPT],
  /** Of the extended types of times, reads only `Duration`. */
  lacksTimeTypes: [GREMLIN_OTHERS],
} as const satisfies Record<string, readonly RegExp[]>;

export type ClientTraits = Readonly<Record<keyof typeof TRAITS, boolean>>;

const byUserAgent = new WeightedCache<string, ClientTraits>(1 << 18);
/** Most requests come from the same client as the one before, and comparing costs less than hashing. */
let last = { userAgent: '', traits: matchTraits('') };

export function clientOf({ headers }: Pick<HttpRequest, 'headers'>): ClientTraits {
  return clientNamed(String(headers['user-agent'] ?? ''));
}

export function clientNamed(userAgent = ''): ClientTraits {
  if (userAgent !== last.userAgent)
    last = { userAgent, traits: byUserAgent.get(userAgent) ?? matchTraits(userAgent) };
  return last.traits;
}

function matchTraits(userAgent: string): ClientTraits {
  const traits = Object.fromEntries(
    Object.entries(TRAITS).map(([name, clients]) => [name, clients.some((one) => one.test(userAgent))]),
  ) as ClientTraits;
  byUserAgent.set(userAgent, traits, userAgent.length + 200);
  return traits;
}
