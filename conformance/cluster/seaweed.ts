import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { connect, createServer, type Socket } from 'node:net';
import { AwsClient } from 'aws4fetch';
import { freePort } from '../../test/kit/ports.mjs';
import { until } from './real-cluster.ts';
import type { SingleServers } from './single-servers.ts';

const LOOPBACK = '127.0.0.1';
const BUCKETS = ['cluster', 'backups'];

/** SeaweedFS as an S3 server on loopback, with credentials and without telemetry. Needs `weed` on PATH. */
export class Seaweed {
  readonly keys = { accessKeyId: randomUUID(), secretAccessKey: randomUUID() };
  /** Of a relay, which the regions' network namespaces reach too. */
  endpoint = '';
  readonly #servers: SingleServers;
  readonly #sockets = new Set<Socket>();
  #relay;
  #args: string[];
  #port: number;
  #stop: (() => Promise<void>) | undefined;

  constructor(servers: SingleServers) {
    this.#servers = servers;
  }

  async open(relayHost: string): Promise<void> {
    if (!process.env.PATH.split(':').some((folder) => existsSync(`${folder}/weed`)))
      throw new Error("this test needs SeaweedFS's `weed` on PATH, such as conda-forge's `seaweedfs`");
    const folder = `${this.#servers.path}/seaweed`;
    mkdirSync(folder);
    const credentials = [{ accessKey: this.keys.accessKeyId, secretKey: this.keys.secretAccessKey }];
    const identities = [{ name: 'test', credentials, actions: ['Admin', 'Read', 'Write', 'List'] }];
    writeFileSync(`${folder}.json`, JSON.stringify({ identities }));
    const ports = new Set<number>();
    while (ports.size < 8) ports.add(await freePort());
    const names = ['s3', 'master', 'volume', 'filer'].flatMap((one) => [`${one}.port`, `${one}.port.grpc`]);
    [this.#port] = ports;
    this.#args = [
      ...['server', '-s3', `-dir=${folder}`, `-s3.config=${folder}.json`, '-master.telemetry=false'],
      ...[`-ip=${LOOPBACK}`, `-ip.bind=${LOOPBACK}`, `-s3.ip.bind=${LOOPBACK}`, '-s3.port.iceberg=0'],
      ...[`-s3.localSocket=${folder}/s3.sock`, `-filer.localSocket=${folder}/filer.sock`],
      ...['-master.volumeSizeLimitMB=256', '-volume.max=40', '-volume.minFreeSpace=100MiB'],
      ...[...ports].map((port, at) => `-${names[at]}=${port}`),
    ];
    this.#relay = createServer((client) => {
      const server = connect({ host: LOOPBACK, port: this.#port });
      for (const [from, to] of [
        [client, server],
        [server, client],
      ]) {
        this.#sockets.add(from);
        from.on('error', () => to.destroy()).on('close', () => this.#sockets.delete(from));
        from.pipe(to);
      }
    });
    await once(this.#relay.listen(0, relayHost), 'listening');
    this.endpoint = `http://${relayHost}:${this.#relay.address().port}`;
    await this.start();
  }

  /** Resolves when each bucket takes and gives objects. */
  async start(): Promise<void> {
    const env = { PATH: process.env.PATH, HOME: this.#servers.path };
    this.#stop = this.#servers.run('weed', this.#args, { env });
    const client = new AwsClient({ ...this.keys, service: 's3', region: 'us-east-1', retries: 0 });
    const works = (method: string, path: string, body?: string) =>
      client.fetch(`http://${LOOPBACK}:${this.#port}/${path}`, { method, body }).then(
        (response) => response.arrayBuffer().then(() => response.ok || response.status === 409),
        () => false,
      );
    for (const bucket of BUCKETS)
      await until(async () => (await works('PUT', bucket)) && works('PUT', `${bucket}/ready`, 'x'));
  }

  /** As `kill -9`. */
  async kill(): Promise<void> {
    await this.#stop();
  }

  location(bucket: string, prefix: string) {
    return { bucket, prefix, endpoint: this.endpoint, region: 'us-east-1', ...this.keys };
  }

  get env() {
    return {
      AWS_ENDPOINT_URL: this.endpoint,
      AWS_REGION: 'us-east-1',
      AWS_ACCESS_KEY_ID: this.keys.accessKeyId,
      AWS_SECRET_ACCESS_KEY: this.keys.secretAccessKey,
    };
  }

  close(): void {
    this.#relay?.close();
    for (const socket of this.#sockets) socket.destroy();
  }
}
