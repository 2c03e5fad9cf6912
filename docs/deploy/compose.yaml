# Three nodes on one machine; docs/operations/containers.md has the steps. Binary clients join this
# network. HTTPS is also published on the machine's loopback address.
name: holdfast

x-node: &node
  image: holdfast:local
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  stop_grace_period: 20s
  # Keep this equal to memory-max in holdfast.yaml.
  mem_limit: 2g
  # A core dump would contain secrets. With `ulimits` instead, podman would also try to raise the
  # limit on open files, which not every machine allows.
  entrypoint: [tini, --, prlimit, --core=0, holdfast]
  command: [serve]
  environment:
    HOLDFAST_CONFIG: /etc/holdfast/holdfast.yaml
    # For commands that run inside the container.
    HOLDFAST_ENDPOINTS: holdfast-1:7401,holdfast-2:7401,holdfast-3:7401
    HOLDFAST_TLS_CA: /etc/holdfast/certs/ca.crt
  healthcheck:
    # The image has no HTTP client but bash.
    test: >-
      bash -c 'exec 3<> /dev/tcp/127.0.0.1/7501 &&
      printf "GET /readyz HTTP/1.0\r\n\r\n" >&3 && grep -q "^HTTP/1.. 200" <&3'
    interval: 10s
    timeout: 5s
    start_period: 1m

services:
  holdfast-1:
    <<: *node
    hostname: holdfast-1
    ports: ["127.0.0.1:7501:7501"]
    volumes:
      - data-1:/var/lib/holdfast
      - ./holdfast.yaml:/etc/holdfast/holdfast.yaml:ro
      - ./certs/ca.crt:/etc/holdfast/certs/ca.crt:ro
      - ./certs/node-1.crt:/etc/holdfast/certs/node-1.crt:ro
      - ./certs/node-1.key:/etc/holdfast/certs/node-1.key:ro
  holdfast-2:
    <<: *node
    hostname: holdfast-2
    ports: ["127.0.0.1:7502:7501"]
    volumes:
      - data-2:/var/lib/holdfast
      - ./holdfast.yaml:/etc/holdfast/holdfast.yaml:ro
      - ./certs/ca.crt:/etc/holdfast/certs/ca.crt:ro
      - ./certs/node-2.crt:/etc/holdfast/certs/node-2.crt:ro
      - ./certs/node-2.key:/etc/holdfast/certs/node-2.key:ro
  holdfast-3:
    <<: *node
    hostname: holdfast-3
    ports: ["127.0.0.1:7503:7501"]
    volumes:
      - data-3:/var/lib/holdfast
      - ./holdfast.yaml:/etc/holdfast/holdfast.yaml:ro
      - ./certs/ca.crt:/etc/holdfast/certs/ca.crt:ro
      - ./certs/node-3.crt:/etc/holdfast/certs/node-3.crt:ro
      - ./certs/node-3.key:/etc/holdfast/certs/node-3.key:ro
  # An idle container in which the holdfast command runs with the files of this directory.
  command:
    image: holdfast:local
    entrypoint: [tini, --, sleep, infinity]
    restart: unless-stopped
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    volumes: [".:/work"]
    environment:
      HOLDFAST_ENDPOINTS: holdfast-1:7401,holdfast-2:7401,holdfast-3:7401
      HOLDFAST_TLS_CA: /work/certs/ca.crt

volumes:
  data-1:
  data-2:
  data-3:
