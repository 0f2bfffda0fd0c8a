/** Takes a command's requests through the proxy of `HTTP_PROXY` or `HTTPS_PROXY`, as Azure's clients do. */
import http from 'node:http';
import https from 'node:https';
import { environment } from '../../config/index.ts';
import { isLoopback } from '../../runtime/index.ts';

const agents = new Map<string, http.Agent>();

/** Undefined for a direct connection. The agent itself obeys `NO_PROXY`. */
export function proxyAgentFor({ protocol, hostname }: URL): http.Agent | undefined {
  const proxyEnv = environment();
  const name = `${protocol.slice(0, -1)}_proxy`;
  const proxy = proxyEnv[name] || proxyEnv[name.toUpperCase()];
  // To a proxy, these names would mean its own machine.
  const isLocal = /(^|\.)localhost$|^0\.0\.0\.0$|^\[::1?\]$/.test(hostname) || isLoopback(hostname);
  if (!proxy || isLocal) return undefined;
  const { Agent } = protocol === 'https:' ? https : http;
  const url = proxy.includes('://') ? proxy : `http://${proxy}`;
  const agent =
    agents.get(protocol) ?? new Agent({ keepAlive: true, proxyEnv: { ...proxyEnv, [name]: url } });
  agents.set(protocol, agent);
  return agent;
}
