# Built by `make test-image`: it takes the place of apachepulsar/pulsar or apache/kafka in test suites. The context is bin/image.
# BASE is any image with bash, coreutils, grep and curl.
ARG BASE=buildpack-deps:stable-curl
FROM $BASE
COPY brokerd geminga /usr/local/bin/
COPY --chown=10000:0 standalone /pulsar
COPY kafka-run /etc/kafka/docker/run
ENV PATH=/pulsar/bin:/usr/local/bin:/usr/bin:/bin HOME=/pulsar PULSAR_CLIENT_CONF=/pulsar/conf/client.conf
# The same user as in Pulsar's image, so that the same volumes can be written.
USER 10000:0
WORKDIR /pulsar
EXPOSE 6650 8080 8081 9092
CMD ["bash", "-c", "bin/apply-config-from-env.py conf/standalone.conf && exec bin/pulsar standalone -nfw"]
