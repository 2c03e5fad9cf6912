# In the root of a clone: docker build -f docs/deploy/Dockerfile -t holdfast:local .
# The base is Debian, because the lock on the data directory has no build for Alpine.
FROM node:24.19.0-bookworm-slim AS build
WORKDIR /opt/holdfast
COPY package.json package-lock.json tsconfig.json tsconfig.build.json ./
COPY src src
# npm ci also builds dist/. uWebSockets.js has no binary for this Node, which serves HTTP itself.
RUN npm ci --no-audit --no-fund \
 && HOLDFAST_PREPARE=skip npm prune --omit=dev --no-audit --no-fund \
 && rm -rf src node_modules/uWebSockets.js

FROM node:24.19.0-bookworm-slim
COPY --from=build /opt/holdfast /opt/holdfast
# The command's help names pages of the manual.
COPY docs /opt/holdfast/docs
COPY LICENSE /opt/holdfast/
RUN apt-get update \
 && apt-get install -y --no-install-recommends 'tini=0.19.0-*' \
 && rm -rf /var/lib/apt/lists/*
# Without other configuration the image runs a single node, which waits for `holdfast init`.
# Mount your own file over this one.
RUN mkdir -p /etc/holdfast && echo 'data: /var/lib/holdfast/data' > /etc/holdfast/holdfast.yaml
ENV HOLDFAST_CONFIG=/etc/holdfast/holdfast.yaml
RUN ln -s /opt/holdfast/dist/cli/main.js /usr/local/bin/holdfast \
 && install -d -o 1000 -g 1000 -m 0700 /var/lib/holdfast
USER 1000:1000
VOLUME /var/lib/holdfast
# Clients, HTTP and peers.
EXPOSE 7401 7501 7601
# As process 1, tini reaps orphaned processes and passes SIGTERM on to the node.
ENTRYPOINT ["tini", "--", "holdfast"]
CMD ["serve"]
