# One image for every machine of a cluster: the hosts, and the official build of nats-server.
#   docker build -f docs/deploy/Dockerfile -t foreshard .
ARG NATS_VERSION=2.15.1
FROM nats:${NATS_VERSION}-alpine AS nats

FROM node:26-bookworm-slim AS build
WORKDIR /build
COPY package.json package-lock.json ./
COPY tools/api-reference/package.json tools/api-reference/
RUN npm ci --workspaces=false --no-audit --no-fund
COPY . .
RUN npm run build && npm prune --workspaces=false --omit=dev --no-audit --no-fund && rm -rf node_modules/@eplightning

FROM node:26-bookworm-slim
WORKDIR /opt/foreshard
COPY --from=build /build/package.json ./
COPY --from=build /build/node_modules ./node_modules
COPY --from=build /build/dist ./dist
COPY --from=build /build/cluster/dashboard/browser ./cluster/dashboard/browser
COPY --from=nats /usr/local/bin/nats-server /usr/local/bin/nats-server
RUN ln -s /opt/foreshard/dist/scripts/start.js /usr/local/bin/foreshard-start \
 && ln -s /opt/foreshard/dist/scripts/foreshard.js /usr/local/bin/foreshard \
 && mkdir -p /var/lib/foreshard && chown node:node /var/lib/foreshard
USER node
VOLUME /var/lib/foreshard
# SIGTERM triggers a clean shutdown, which can take about a minute if processes hang.
STOPSIGNAL SIGTERM
ENTRYPOINT ["foreshard-start"]
CMD ["--data-dir", "/var/lib/foreshard/data", "--page", "off"]
