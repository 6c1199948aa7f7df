# Add these values to nats-values.yaml to encrypt client connections and the routes between the servers.
tlsCA:
  enabled: true
  secretName: foreshard-ca
config:
  nats:
    tls:
      enabled: true
      secretName: nats-tls
      merge:
        # If true, every client needs a certificate from the CA. Set nats.tls.clientSecret in Foreshard's chart first.
        verify: false
        timeout: 5
  cluster:
    tls:
      enabled: true
      secretName: nats-tls
      merge:
        timeout: 5
