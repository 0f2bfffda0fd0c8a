/**
 * Machines for the commands of docs/operating/cluster.md: each has its own address, host name, processes,
 * /etc and /var/lib, in namespaces on the private bridge of run.sh. Only `apt`, `python3`, `scp` and
 * `systemctl` are stand-ins.
 */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, closeSync, mkdirSync, mkdtempSync, openSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename } from 'node:path';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { startScript } from './systemd-unit.ts';

const CHECKOUT = fileURLToPath(new URL('../..', import.meta.url));
const PATH = '/run/bin:/usr/sbin:/usr/bin:/sbin:/bin';
const NAMESPACES = ['--net', '--mount', '--uts', '--ipc'];

const PROGRAMS = {
  orrery: 'exec node /run/checkout/dist/cli/launch.cjs "$@"',
  apt: 'shift 2; for name; do dpkg-query -W "$name*" | grep -q "[0-9]" || exit 1; done',
  // The machines share /opt, where `.ci` has installed the packages.
  python3: '[ "$1 $2" = "-m venv" ] && [ -x "$3/bin/pip" ]',
  // `Machines.run` starts the units when the block has ended. No packaged service runs here.
  systemctl: '[ "$1 $2" = "enable --now" ] && echo "$3" >>/run/enabled || [ "$1 $2" = "disable --now" ]',
  scp: `[ "$1" = -r ] && shift; exec cp -r "$1" "$MACHINES/\${2%%.internal:*}\${2#*:}"`,
};

/** Runs in a new set of namespaces, and stays as their first process. */
const BOOT = `
  mount -t tmpfs -o mode=755 tmpfs /run
  mount -t tmpfs tmpfs /dev/shm
  mkdir /run/etc /run/work /run/checkout
  cp -r "$MACHINES/bin" /run/bin
  touch /run/bin/node /run/enabled
  mount --bind "$NODE" /run/bin/node
  mount --bind "$CHECKOUT" /run/checkout
  mount -t overlay -o lowerdir=/etc,upperdir=/run/etc,workdir=/run/work overlay /etc
  cp --remove-destination "$MACHINES/hosts" /etc/hosts
  ln -sT "$MACHINES/$NAME/etc/orrery" /etc/orrery
  mkdir "$MACHINES/$NAME/lib/dpkg"
  cp /var/lib/dpkg/status "$MACHINES/$NAME/lib/dpkg"
  mount --bind "$MACHINES/$NAME/lib" /var/lib
  install -d -o postgres /run/postgresql /var/lib/postgresql
  ln -s /run/checkout/deploy "$MACHINES/$NAME/home/deploy"
  hostname "$NAME.internal"
  echo
  read -r end`;

export class Machines {
  readonly path = mkdtempSync(`${tmpdir()}/orrery-machines-`);
  readonly #addresses: Map<string, string>;
  readonly #holders = new Map<string, ChildProcess>();
  readonly #units = new Map<string, { child: ChildProcess; exited: Promise<unknown> }>();

  /** `aliases` has the machines of further host names. */
  constructor(names: string[], aliases: Record<string, string>) {
    this.#addresses = new Map(names.map((name, index) => [name, `10.77.0.${100 + index}`]));
    chmodSync(this.path, 0o755);
    for (const folder of ['bin', 'logs']) mkdirSync(`${this.path}/${folder}`);
    for (const [name, script] of Object.entries(PROGRAMS))
      writeFileSync(`${this.path}/bin/${name}`, `#!/bin/sh\n${script}\n`, { mode: 0o755 });
    const hosts = [
      ['localhost', '127.0.0.1'],
      ...[...this.#addresses].map(([name, address]) => [`${name}.internal`, address]),
      ...Object.entries(aliases).map(([alias, name]) => [alias, this.addressOf(name)]),
    ];
    writeFileSync(`${this.path}/hosts`, hosts.map(([name, address]) => `${address} ${name}\n`).join(''));
  }

  addressOf(name: string): string {
    return this.#addresses.get(name);
  }

  async boot(): Promise<void> {
    if (process.env.CLUSTER_NAMESPACES !== '1') throw new Error('machines need the private bridge of run.sh');
    for (const [name, address] of this.#addresses) {
      for (const folder of ['etc', 'lib', 'home'])
        mkdirSync(`${this.path}/${name}/${folder}`, { recursive: true });
      const env = { PATH, MACHINES: this.path, NAME: name, NODE: process.execPath, CHECKOUT };
      const flags = [...NAMESPACES, '--pid', '--fork', '--kill-child', '--mount-proc'];
      const stdio = ['pipe', 'pipe', 'inherit'];
      const holder = spawn('unshare', [...flags, 'bash', '--norc', '-ec', BOOT], { env, stdio });
      this.#holders.set(name, holder);
      const [first] = await Promise.race([once(holder.stdout, 'data'), once(holder, 'exit')]);
      if (!Buffer.isBuffer(first)) throw new Error(`the machine ${name} did not start`);
      const link = `host${holder.pid}`;
      const pair = `link add name ${link} type veth peer name lan netns ${holder.pid}`;
      execFileSync('ip', ['-batch', '-'], { input: `${pair}\nlink set ${link} master regions up\n` });
      await this.shell(name, `ip link set lo up; ip link set lan up; ip address add ${address}/24 dev lan`);
    }
  }

  spawn(name: string, script: string, stdio): ChildProcess {
    const { pid } = this.#holders.get(name);
    const enter = [`--target=${pid}`, ...NAMESPACES, `--pid=/proc/${pid}/ns/pid_for_children`];
    const env = {
      PATH,
      MACHINES: this.path,
      HOME: `${this.path}/${name}/home`,
      LANG: 'C.UTF-8',
      PIP_NO_INDEX: '1',
    };
    const command = ['bash', '--norc', '-ec', `cd; umask 022\n${script}`];
    // In the test's process group, a paused unit could bring SIGHUP on all of it.
    return spawn('nsenter', [...enter, ...command], { env, stdio, detached: true });
  }

  /** Runs a script as root, and returns its output. Rejects when a command fails. */
  async shell(name: string, script: string): Promise<string> {
    const child = this.spawn(name, script, ['ignore', 'pipe', 'pipe']);
    const [output, errors, [code]] = await Promise.all([
      text(child.stdout),
      text(child.stderr),
      once(child, 'exit'),
    ]);
    if (code !== 0) throw new Error(`on ${name}:\n${script}\n${output}${errors}`);
    return output;
  }

  /** Runs a block of the page on the machines that its first line names, and starts the units it enables. */
  async run(block: string): Promise<string> {
    const outputs = machinesOf(block).map(async (name) => {
      const output = await this.shell(name, block);
      const enabled = await this.shell(name, 'cat /run/enabled; : >/run/enabled');
      for (const unit of enabled.match(/.+/g) ?? []) await this.start(name, basename(unit, '.service'));
      return output;
    });
    return (await Promise.all(outputs)).join('');
  }

  async start(name: string, unit: string): Promise<void> {
    const read = (path: string) => this.shell(name, `cat ${path}`);
    const script = await startScript(`/etc/orrery/${unit}.service`, read);
    const log = openSync(`${this.path}/logs/${name}-${unit}.log`, 'a');
    const child = this.spawn(name, `echo $$ >/run/${unit}.pid\n${script}`, ['ignore', log, log]);
    closeSync(log);
    this.#units.set(`${name} ${unit}`, { child, exited: once(child, 'exit') });
  }

  /** Resolves when the unit has ended, unless the signal only pauses or resumes it. */
  async signal(name: string, unit: string, signal: 'TERM' | 'INT' | 'KILL' | 'STOP' | 'CONT'): Promise<void> {
    const { child, exited } = this.#units.get(`${name} ${unit}`);
    await this.shell(name, `kill -${signal} $(cat /run/${unit}.pid)`);
    // nsenter stops itself when its child is stopped.
    if (signal === 'CONT') child.kill('SIGCONT');
    else if (signal !== 'STOP') await exited;
  }

  /** The end of a machine's first process ends all its others. */
  async close({ keepsFiles }: { keepsFiles: boolean }): Promise<void> {
    const ends = [...this.#holders.values()].map((holder) => holder.exitCode ?? once(holder, 'exit'));
    for (const holder of this.#holders.values()) holder.stdin.end();
    for (const { child } of this.#units.values()) child.kill('SIGCONT');
    await Promise.all(ends);
    if (keepsFiles) process.stderr.write(`the logs are in ${this.path}/logs\n`);
    else rmSync(this.path, { recursive: true, force: true });
  }
}

/** The machines that the first line of a block names. */
export const machinesOf = (block: string): string[] => /^# On (.*)/.exec(block)[1].split(', ');
