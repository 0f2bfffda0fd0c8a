import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

export const LAUNCH = fileURLToPath(new URL('../../../dist/cli/launch.cjs', import.meta.url));
const READY_MS = 90_000;
/** The state of a socket in /proc/net/tcp. */
const LISTENING = '0A';

export interface Ready {
  readonly endpoint: string;
  readonly management: string;
  readonly regions: readonly { readonly name: string; readonly endpoint: string }[];
  readonly down?: readonly { readonly name: string; readonly reason: string }[];
}

export interface Exit {
  readonly code: number | null;
  readonly signal: string | null;
}

/** `orrery start`, as a user runs it. */
export class ServerProcess {
  readonly #child: ChildProcess;
  readonly exited: Promise<Exit>;
  /** What it has printed so far. */
  stdout = '';
  stderr = '';

  constructor(
    flags: readonly string[],
    env: Readonly<Record<string, string>> = {},
    launch = LAUNCH,
    command = 'start',
  ) {
    // Windows can only kill. There a server stops as that of `start()` does, when its input closes.
    const hasInput = process.platform === 'win32' && ['start', 'emulator'].includes(command);
    this.#child = spawn(process.execPath, [launch, hasInput ? `supervised-${command}` : command, ...flags], {
      stdio: [hasInput ? 'pipe' : 'ignore', 'pipe', 'pipe'],
      env: { ...process.env, ...env },
    });
    this.#child.stdout?.on('data', (chunk: Buffer) => {
      this.stdout += chunk.toString();
    });
    this.#child.stderr?.on('data', (chunk: Buffer) => {
      this.stderr += chunk.toString();
    });
    this.exited = new Promise((resolve) => {
      this.#child.once('close', (code, signal) => resolve({ code, signal }));
    });
  }

  /** Starts on free ports with JSON output, and waits for the ready line. */
  static async start(...flags: string[]): Promise<{ readonly server: ServerProcess; readonly ready: Ready }> {
    const server = new ServerProcess(['--port', '0', '--json', ...flags]);
    return { server, ready: JSON.parse(await server.firstLine()) as Ready };
  }

  get pid(): number {
    return this.#child.pid ?? 0;
  }

  /** The first line on standard output; rejects with all output when the process ends without one. */
  async firstLine(): Promise<string> {
    const deadline = Date.now() + READY_MS;
    let exit: Exit | undefined;
    void this.exited.then((how) => {
      exit = how;
    });
    for (;;) {
      const end = this.stdout.indexOf('\n');
      if (end >= 0) return this.stdout.slice(0, end);
      if (exit !== undefined || Date.now() > deadline) {
        const fate = exit === undefined ? 'still running' : `ended with ${exit.signal ?? exit.code}`;
        throw new Error(`no ready line, ${fate}: ${this.stdout}${this.stderr}`);
      }
      await pause(10);
    }
  }

  /** Nobody reads any more what it prints. */
  ignoreOutput(): void {
    this.#child.stdout?.destroy();
    this.#child.stderr?.destroy();
  }

  /** Ids of the processes that it started. */
  children(): number[] {
    const script = 'Get-CimInstance Win32_Process | Format-Table ProcessId,ParentProcessId,Name';
    const listed =
      process.platform === 'win32'
        ? execFileSync('powershell', ['-NoProfile', '-Command', script])
        : execFileSync('ps', ['-A', '-o', 'pid=', '-o', 'ppid=']);
    const rows = listed
      .toString()
      .split('\n')
      .map((line) => line.trim().split(/\s+/));
    return rows
      .filter(([, parent, name]) => Number(parent) === this.pid && name !== 'conhost.exe')
      .map(([pid]) => Number(pid));
  }

  /** Where it and its children listen, on IPv4. Linux only. */
  ports(): number[] {
    const folders = [this.pid, ...this.children()].map((pid) => `/proc/${pid}/fd`);
    // It complains of descriptors that are closed meanwhile, and lists the others.
    const open = spawnSync('ls', ['-l', ...folders]).stdout.toString();
    return readFileSync('/proc/net/tcp', 'latin1')
      .split('\n')
      .map((line) => line.trim().split(/ +/))
      .filter((fields) => fields[3] === LISTENING && open.includes(`socket:[${fields[9]}]`))
      .map((fields) => Number.parseInt(fields[1]?.split(':')[1] ?? '', 16));
  }

  signal(name: 'SIGTERM' | 'SIGINT' | 'SIGKILL'): void {
    if (this.#child.stdin && name !== 'SIGKILL') this.#child.stdin.destroy();
    else this.#child.kill(name);
  }

  /** Asks it to stop and waits until it has. */
  stop(name: 'SIGTERM' | 'SIGINT' | 'SIGKILL' = 'SIGTERM'): Promise<Exit> {
    this.signal(name);
    return this.exited;
  }
}

export function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

/** Asks the management listener; `json` is an empty object when there is no body. */
export async function manage(
  ready: Ready,
  method: string,
  path: string,
  body?: unknown,
): Promise<{ readonly status: number; readonly json: Record<string, unknown> }> {
  const response = await fetch(new URL(path, ready.management), {
    method,
    ...(body === undefined ? {} : { body: JSON.stringify(body) }),
  });
  return { status: response.status, json: (await response.json()) as Record<string, unknown> };
}
