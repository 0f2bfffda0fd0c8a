/** The next step after a connection to a server has failed with this code or message. */
export function connectionAdvice(reason: string): string {
  if (reason.includes('ALTNAME')) return 'its certificate lacks that host: give the server --tls-names';
  if (/CERT|SIGNATURE/.test(reason))
    return "to trust its certificate, name the authority's file in NODE_EXTRA_CA_CERTS";
  return 'is it running there?';
}
