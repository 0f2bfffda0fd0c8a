import { Server, Socket } from 'node:net';

/*
 * Loaded by every process of the server before its own code, with `--import`. Regions listen on ports of the
 * loopback interface that the system picks, and dial each other there; this sends them to the proxy of
 * proxy-links.ts instead, which they first tell who they are and whom they want.
 */

const detour = Number(process.env.CHAOS_LINKS_PORT);
/** Where this process listens. */
const own = [];
const { listen } = Server.prototype;
const { connect } = Socket.prototype;

if (process.argv[2] === 'region-process') {
  Server.prototype.listen = function (...how) {
    this.once('listening', () => own.push(this.address().port));
    return listen.apply(this, how);
  };

  Socket.prototype.connect = function (...how) {
    const [options] = Array.isArray(how[0]) ? how[0] : how;
    // Before it listens, a region's process speaks to its parent alone.
    if (own.length > 0 && typeof options?.port === 'number') {
      const hello = { process: process.pid, ports: own, to: options.port };
      options.port = detour;
      this.once('connect', () => this.write(`${JSON.stringify(hello)}\n`));
    }
    return connect.apply(this, how);
  };
}
