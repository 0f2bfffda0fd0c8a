/**
 * Clocks, timers, randomness, disks, sockets and threads: the only module that accesses them directly.
 *
 * Bugs in a distributed database hide in rare orders of events, and a test can repeat such an order only if
 * it controls every source of nondeterminism. So other modules take these as interfaces: `Runtime` for time
 * and randomness, `Disk` for files, `Network` for channels between regions, and `Connection` and
 * `HttpHandler` for clients. This module has the Node.js implementations. The simulator supplies its own, and
 * replays a whole deployment from one seed.
 *
 * - `clock` shares the event loop: `CooperativeScheduler` runs long requests and background jobs in short
 *   slices, after the waiting requests. `waitUntil` polls for a condition, and `retry` repeats a failed call.
 * - `disk` has durable files, locks, spill files, and the handling of damaged files and of a full disk.
 * - `net` has framed channels, RPC, TCP and WebSocket listeners, and the limits on clients before sign-in.
 * - `http` has the HTTP server with its fast path, and the HTTP client. `tls` issues and serves
 *   certificates.
 * - `process` starts child processes, worker threads and WebAssembly, and compresses in the thread pool.
 *   `runJob` copies data in a background thread.
 *
 * Read `runtime.ts` first, then `disk/disk.ts` and `net/network.ts`.
 */

export { type AdjustableClocks, createAdjustableClocks } from './clock/adjustable-clocks.ts';
export { CooperativeScheduler } from './clock/cooperative-scheduler.ts';
export { admissionMs, PacedGate } from './clock/paced-gate.ts';
export { retry } from './clock/retry.ts';
export { SliceQueue } from './clock/slice-queue.ts';
export { waitUntil } from './clock/wait-until.ts';
export { CLAIM_AWAITED } from './clock/waiting-tasks.ts';
export { withClocks } from './clock/with-clocks.ts';
export {
  damageMessage,
  fileFolder,
  releaseSetAside,
  retainSetAside,
  setAside,
  setAsideName,
} from './disk/damaged-files.ts';
export { lacksDescriptors } from './disk/descriptors.ts';
export { type BlockingFile, type Disk, type DiskFile, UNSYNCED_BYTES_MAX } from './disk/disk.ts';
export { folderBytes } from './disk/folder-size.ts';
export { isDiskFull, retryWhenFull } from './disk/full-disk.ts';
export { createNodeDisk } from './disk/node-disk.ts';
export { renameFileBlocking } from './disk/rename.ts';
export { type SpillExtent, type SpillFile, SpillFolder } from './disk/spill-folder.ts';
export { readWholeFile, replaceFile } from './disk/whole-files.ts';
export type {
  HttpHandler,
  HttpListener,
  HttpListenOptions,
  HttpRefusal,
  HttpRequest,
  HttpResponse,
  RequestSink,
  SecondProtocol,
} from './http/http.ts';
export {
  type ByteRequest,
  type ByteResponse,
  HttpClient,
  SilenceError,
  sendRequest,
} from './http/http-client.ts';
export { droppedResponse, HttpProxy, isProxied, unproxied } from './http/http-proxy.ts';
export { listenHttp } from './http/node-http.ts';
export { type PostWebhook, postWebhook } from './http/webhook.ts';
export { addressMatcher, isAddressRange, isLoopback, ownAddresses } from './net/addresses.ts';
export { type CallEncoding, VALUE_CALLS } from './net/call-encodings.ts';
export {
  type AnswerOptions,
  answerCalls,
  Caller,
  type CallerOptions,
  NoResponseError,
  UnsendableError,
} from './net/calls.ts';
export {
  type AcceptConnection,
  type ClientSource,
  type Connection,
  type ConnectionHandler,
  relayed,
} from './net/connection.ts';
export { listenConnections } from './net/connection-listener.ts';
export { outlastReply } from './net/large-requests.ts';
export { createLocalNetwork } from './net/local-network.ts';
export type { Channel, Network, NetworkListener } from './net/network.ts';
export { createTcpNetwork } from './net/node-network.ts';
export { type Hold, listenTcp, listenTcpProxy, type TcpListener, type TcpProxy } from './net/tcp-listener.ts';
export { createTlsNetwork, type MutualTls, NODE_TLS_NAME } from './net/tls-network.ts';
export { createNodeRuntime } from './node-runtime.ts';
export { type Child, onParentGone, readFirstInputLine, startChild } from './process/child-process.ts';
export { BLOCKING_COMPRESSION, type Compression } from './process/compression.ts';
export { startJobThread } from './process/job-thread.ts';
export { type Job, type JobContext, type JobOrder, runJob } from './process/jobs.ts';
export { containerMemoryLimit, guardMemory } from './process/memory-guard.ts';
export { cachedFilesMax } from './process/open-files.ts';
export {
  commandLineOf,
  findUser,
  folderOfProgram,
  giveFolder,
  outputOfProgram,
  type Program,
  type ProgramOptions,
  restingCpuTimeOf,
  startProgram,
} from './process/programs.ts';
export { serveJobs } from './process/serve-jobs.ts';
export {
  listenToStarter,
  type StartThread,
  type Thread,
  threadStarter,
} from './process/thread.ts';
export {
  compileWasm,
  type WasmModule,
} from './process/wasm.ts';
export { type Cancel, type JobThread, type ResourceUse, type Runtime, sleep } from './runtime.ts';
export type { CertificateWithKey } from './tls/certificates.ts';
export { createClusterCertificate } from './tls/cluster-certificates.ts';
export {
  checkCertificate,
  type ListenerTls,
  openCertificateArchive,
  type ServedCertificate,
} from './tls/listener-tls.ts';
export { createDevelopmentCertificates } from './tls/node-tls-certificates.ts';
