FROM node:22-bookworm-slim AS build
WORKDIR /source
COPY . .
# `npm ci` also builds. The image gets what the package ships, with the dependencies of the lock file.
RUN npm ci && npm pack && tar -xzf orrery-*.tgz \
 && cp package-lock.json package/ && cd package \
 && npm pkg delete scripts && npm ci --omit=dev

FROM node:22-bookworm-slim
COPY --from=build /source/package /opt/orrery
RUN ln -s /opt/orrery/dist/cli/launch.cjs /usr/local/bin/orrery && install -d -o node -g node /data
USER node
ENV ORRERY_HOST=0.0.0.0 ORRERY_DATA=/data ORRERY_SINGLE_ENDPOINT=true
VOLUME /data
# SQL, its regions, console and management, Gremlin, Table, MongoDB, Cassandra
EXPOSE 8081 8082-8084 8090 8901 8902 10255 10350
# Not `orrery status`, which fails while a fault test has killed a region.
HEALTHCHECK --interval=5s --timeout=5s --start-period=60s \
  CMD ["node", "-e", "fetch(`http://127.0.0.1:${process.env.ORRERY_PORT ?? 8081}/ready`).then((r) => process.exit(r.ok ? 0 : 1))"]
ENTRYPOINT ["orrery"]
CMD ["start"]
