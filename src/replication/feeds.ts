/**
 * The serving side of replication. Each region that pulls log entries from this one (a *puller*) opens a
 * channel, and gets a `Feed` that streams them. This class listens for those channels, and connects each feed
 * to the rest of replication: the puller's position reports and heartbeats go to `PeerProgress`.
 */
import type { Channel, Network, NetworkListener } from '../runtime/index.ts';
import type { PeerProgress } from './peer-progress.ts';
import { Feed } from './pull/feed.ts';
import type { ReplicationOptions } from './replication-options.ts';
import type { SourceLinks } from './source-links.ts';

/**
 * The serving side of replication: it accepts the regions that pull from this one, with a `Feed` for each.
 */
export class Feeds {
  readonly #options: ReplicationOptions;
  readonly #sources: SourceLinks;
  readonly #progress: PeerProgress;
  readonly #feeds = new Set<Feed>();
  #listener: NetworkListener | undefined;
  #isStopped = false;

  constructor(options: ReplicationOptions, sources: SourceLinks, progress: PeerProgress) {
    this.#options = options;
    this.#sources = sources;
    this.#progress = progress;
  }

  get all(): ReadonlySet<Feed> {
    return this.#feeds;
  }

  async listen(network: Network): Promise<void> {
    this.#listener = await network.listen(this.#options.listenAddress, (channel) => this.#accept(channel));
  }

  /** Where pullers reach this region; with the real port when `listenAddress` named port 0. */
  get address(): string {
    return this.#listener?.address ?? this.#options.listenAddress;
  }

  /** Ends the sessions of the pullers that have left the account, or have a new origin. */
  endFormerMembers(): void {
    for (const feed of [...this.#feeds]) {
      const { peer } = feed.session;
      if (peer !== undefined && !this.#sources.isMember(peer.region, peer.origin)) feed.end();
    }
  }

  /** Ends every session. Each puller then begins a new one from its version vectors. */
  endAll(): void {
    for (const feed of [...this.#feeds]) feed.end();
  }

  /** Ends every session, and closes each new channel from now on. */
  stop(): void {
    this.#isStopped = true;
    this.endAll();
  }

  async closeListener(): Promise<void> {
    await this.#listener?.close();
  }

  #accept(channel: Channel): void {
    if (this.#isStopped) {
      channel.close();
      return;
    }
    const { runtime, account, epoch, self, table, levels, onFailure } = this.#options;
    const feed = new Feed({
      runtime,
      channel,
      account,
      epoch,
      self,
      table,
      isMember: (region, origin) => this.#sources.isMember(region, origin),
      rowOf: (partition, origin) => this.#options.levels.reports.rows(partition).get(origin),
      knownOf: (partition, origin) => this.#progress.knownOf(partition, origin),
      onKnown: (partition, origin, known) => this.#progress.isWhole(partition, origin, known),
      answer: (origin, question) => {
        this.#sources.help(origin, question);
        return this.#progress.answer(origin, question);
      },
      onTold: (partition, n) => this.#progress.told.note(partition, n),
      committedOf: (partition) => levels.commits.committedVector(partition),
      onTransfer: this.#options.seeding?.onTransfer,
      onMet: (met) => this.#endOlderFeeds(met),
      onRows: (origin, rows) => {
        for (const row of rows) this.#progress.learn(row, origin);
      },
      onEnd: (ended) => this.#feeds.delete(ended),
      onFailure,
    });
    this.#feeds.add(feed);
  }

  /** A puller has one session at a time: if it begins another, it has abandoned the previous one. */
  #endOlderFeeds(met: Feed): void {
    for (const feed of [...this.#feeds]) {
      if (feed !== met && feed.session.peer?.region === met.session.peer?.region) feed.end();
    }
  }
}
