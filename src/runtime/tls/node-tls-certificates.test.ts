import { X509Certificate } from 'node:crypto';
import { connect, createServer } from 'node:tls';
import { describe, expect, test } from 'vitest';
import { createDevelopmentCertificates } from './node-tls-certificates.ts';

const NOW = Date.now();
const certificates = await createDevelopmentCertificates({
  hosts: ['orrery.test', '192.168.7.9', 'fe80::1:2'],
  nowMs: NOW,
});

describe('development certificates', () => {
  test('have the expected usage, host names and validity', () => {
    const leaf = new X509Certificate(certificates.cert);
    const ca = new X509Certificate(certificates.authority.cert);
    expect(ca.ca).toBe(true);
    expect(leaf.ca).toBe(false);
    expect(leaf.verify(ca.publicKey)).toBe(true);
    expect(leaf.checkIssued(ca)).toBe(true);
    expect(leaf.keyUsage).toEqual(['1.3.6.1.5.5.7.3.1']);
    for (const host of ['localhost', 'orrery.test']) expect(leaf.checkHost(host)).toBe(host);
    for (const ip of ['127.0.0.1', '::1', '192.168.7.9', 'fe80::1:2'])
      expect(leaf.checkIP(ip), ip).toBeDefined();
    expect(leaf.checkHost('elsewhere.test')).toBeUndefined();
    expect(leaf.checkIP('127.0.0.2')).toBeUndefined();
    expect(Date.parse(leaf.validFrom)).toBeLessThan(NOW);
    expect(Date.parse(leaf.validTo)).toBeGreaterThan(NOW + 390 * 86_400_000);
    expect(Date.parse(ca.validTo)).toBeGreaterThan(Date.parse(leaf.validTo));
  });

  test('another server certificate of the same authority is trusted alike', async () => {
    const again = await createDevelopmentCertificates({ nowMs: NOW, authority: certificates.authority });
    expect(again.authority).toEqual(certificates.authority);
    expect(again.cert).not.toBe(certificates.cert);
    const ca = new X509Certificate(certificates.authority.cert);
    expect(new X509Certificate(again.cert).verify(ca.publicKey)).toBe(true);
  });

  test.each([
    ['host.docker.internal', true],
    ['172.17.0.2', true],
    ['fe80::1:2', true],
    ['example.com', false],
    ['203.0.113.1', false],
    ['::ffff:127.0.0.2', false],
  ])('the name constraints let the authority sign for %s: %s', async (host, isPermitted) => {
    const { authority } = certificates;
    const made = await createDevelopmentCertificates({ nowMs: NOW, authority, hosts: [host] });
    expect(made.authority === authority).toBe(isPermitted);
  });

  test('a client that trusts the authority connects; another one refuses', async () => {
    const server = createServer({ key: certificates.key, cert: certificates.cert }, (socket) =>
      socket.end('hello'),
    );
    await new Promise<void>((done) => server.listen(0, '127.0.0.1', done));
    const { port } = server.address() as { port: number };
    const greet = (ca: string) =>
      new Promise<string>((resolve, reject) => {
        const socket = connect({ port, host: 'localhost', ca }, () => undefined);
        socket.on('data', (data) => resolve(String(data)));
        socket.on('error', reject);
      });
    try {
      expect(await greet(certificates.authority.cert)).toBe('hello');
      const stranger = await createDevelopmentCertificates({ nowMs: NOW });
      await expect(greet(stranger.authority.cert)).rejects.toThrow(/certificate/);
    } finally {
      server.close();
    }
  });
});
