# `docker build .` makes the server's image, and `--target emulator` the stand-in for Microsoft's emulator.
# A base needs Node.js 26 or later, npm, tar, and a user `node`.
ARG BASE=node:26-bookworm-slim

FROM ${BASE} AS build
WORKDIR /source
COPY . .
# `npm ci` also builds. The image gets what the package ships, with the dependencies of the lock file.
RUN npm ci && npm pkg delete scripts && npm pack && tar -xzf orrery-*.tgz \
 && cp package-lock.json package/ && cd package && npm ci --omit=dev

FROM ${BASE} AS installed
COPY --from=build /source/package /opt/orrery
RUN ln -s /opt/orrery/dist/cli/launch.cjs /usr/local/bin/orrery && install -d -o node -g node /data
USER node
# Beyond the container, the server needs ORRERY_KEY and TLS, or ORRERY_ALLOW_PUBLIC_KEY=true.
ENV ORRERY_HOST=0.0.0.0 ORRERY_DATA=/data ORRERY_SINGLE_ENDPOINT=true
VOLUME /data
# Not `orrery status`, which fails while a fault test has killed a region.
HEALTHCHECK --interval=5s --timeout=5s --start-period=60s \
  CMD ["node", "-e", "fetch(`http://127.0.0.1:${process.env.ORRERY_PORT ?? 8081}/ready`).then((r) => process.exit(r.ok ? 0 : 1))"]

FROM installed AS emulator
# A new volume at the older emulator's path takes this folder's owner.
RUN mkdir -p /tmp/cosmos/appdata
ENV ORRERY_MANAGEMENT=http://127.0.0.1:1234
# NoSQL, probes, console and management, Gremlin, Table, MongoDB, Cassandra
EXPOSE 8081 8080 1234 8901 8902 10255 10350
HEALTHCHECK --interval=5s --timeout=5s --start-period=60s \
  CMD ["node", "-e", "fetch(`http://127.0.0.1:${process.env.HEALTH_PORT || 8080}/ready`).then((r) => process.exit(r.ok ? 0 : 1))"]
ENTRYPOINT ["orrery", "emulator"]
CMD []

FROM installed AS server
# NoSQL, its regions, console and management, Gremlin, Table, MongoDB, Cassandra
EXPOSE 8081 8082-8084 8090 8901 8902 10255 10350
ENTRYPOINT ["orrery"]
CMD ["start"]
