# Append this to functions_worker.yml for a cluster with TLS and tokens. The files are those that deploy/secrets.sh makes.
pulsarServiceUrl: pulsar+ssl://localhost:6651
pulsarWebServiceUrl: https://localhost:8443
useTls: true
tlsEnableHostnameVerification: true
brokerClientTrustCertsFilePath: /etc/geminga/secrets/broker/ca.pem
tlsTrustCertsFilePath: /etc/geminga/secrets/broker/ca.pem
brokerClientAuthenticationEnabled: true
brokerClientAuthenticationPlugin: org.apache.pulsar.client.impl.auth.AuthenticationToken
brokerClientAuthenticationParameters: file:///etc/geminga/secrets/broker/broker.token

workerPort: null
workerPortTls: 6751
tlsEnabled: true
tlsCertificateFilePath: /etc/geminga/secrets/broker/broker.pem
tlsKeyFilePath: /etc/geminga/secrets/broker/broker.key
authenticationEnabled: true
authenticationProviders: [org.apache.pulsar.broker.authentication.AuthenticationProviderToken]
properties: {tokenPublicKey: "file:///etc/geminga/secrets/broker/token.pub", tokenPublicAlg: ES256}

# The worker knows no tenants and no grants, so it admits only brokers. They check their callers.
authorizationEnabled: true
superUserRoles: [broker]
configurationMetadataStoreUrl: memory:local
