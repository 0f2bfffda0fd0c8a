import com.datastax.oss.driver.api.core.CqlSession;
import com.datastax.oss.driver.api.core.DriverException;
import java.net.InetSocketAddress;
import java.security.KeyStore;
import java.security.cert.CertificateFactory;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManagerFactory;

/**
 * Cassandra's Java driver with its default settings, for clients.mjs. Each line of the input has the values of
 * one write. The answer is an empty line, or the name of the error.
 *
 * <p>Arguments: statement, host, port, data center, user, password, and for TLS the file of the authority.
 */
void main(String[] args) throws Exception {
  var builder = CqlSession.builder()
      .addContactPoint(new InetSocketAddress(args[1], Integer.parseInt(args[2])))
      .withLocalDatacenter(args[3])
      .withAuthCredentials(args[4], args[5]);
  if (args.length > 6) builder.withSslContext(trusting(Path.of(args[6])));
  try (var session = builder.build()) {
    var write = session.prepare(args[0]);
    for (String line; (line = IO.readln()) != null; ) {
      try {
        session.execute(write.bind((Object[]) line.split(" ")));
        IO.println();
      } catch (DriverException error) {
        IO.println(error.getClass().getSimpleName());
      }
    }
  }
}

SSLContext trusting(Path authority) throws Exception {
  var store = KeyStore.getInstance(KeyStore.getDefaultType());
  store.load(null);
  try (var pem = Files.newInputStream(authority)) {
    store.setCertificateEntry("ca", CertificateFactory.getInstance("X.509").generateCertificate(pem));
  }
  var trust = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
  trust.init(store);
  var context = SSLContext.getInstance("TLS");
  context.init(null, trust.getTrustManagers(), null);
  return context;
}
