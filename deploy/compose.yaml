# Three hosts of a secured cluster, each with a volume of its own:
#
#   docker compose -f deploy/compose.yaml up --build --detach
#   docker compose -f deploy/compose.yaml exec one coppice status
#
# The first one creates the cluster, and the others join it. From the second start on, each runs what its volume holds,
# and waits for no other. One that has lost its volume joins as a new host.
name: coppice

x-host: &host
  image: coppice
  # It is built, here or by hand; no registry has it.
  pull_policy: never
  restart: always
  # Without it a SIGTERM that comes while the command starts is lost.
  init: true
  # A member leaves its group in order, and its disk gets what is under way.
  stop_grace_period: 20s
  entrypoint:
    - sh
    - -c
    - |
      name=$$(hostname)
      # Every host renews the join line, which is valid for 24 hours. It names all hosts, even those that do not vote yet.
      (
        umask 077
        while sleep 2; do
          [ -e "$$COPPICE_DATA/machine.json" ] && coppice invite > "/invitation/$$name" &&
            sed -i 's|//[^?]*|//one:7101,two:7101,three:7101|' "/invitation/$$name" &&
            mv "/invitation/$$name" /invitation/line && sleep 21600
        done
      ) &
      if [ -e "$$COPPICE_DATA/machine.json" ]; then exec coppice run; fi
      answers() {
        node -e 'net.connect({ host: process.argv[1], port: 7111, timeout: 2000 }, () => process.exit(0))
          .on("error", () => process.exit(1)).on("timeout", () => process.exit(1))' "$$1"
      }
      # A join line or a running host shows that there is a cluster already.
      if [ "$$name" = one ] && [ ! -s /invitation/line ] && ! answers two && ! answers three; then
        # Its output has the tokens and the join line, which must not reach the container's log.
        exec coppice init --listen one -o json > /dev/null
      fi
      until [ -s /invitation/line ]; do sleep 1; done
      exec coppice join --listen "$$name" --from /invitation/line

services:
  one:
    <<: *host
    # Only here, for Docker refuses to build one image several times at once.
    build: { context: .., dockerfile: deploy/Containerfile }
    hostname: one
    volumes: [one:/var/lib/coppice, invitation:/invitation]

  two:
    <<: *host
    hostname: two
    volumes: [two:/var/lib/coppice, invitation:/invitation]

  three:
    <<: *host
    hostname: three
    volumes: [three:/var/lib/coppice, invitation:/invitation]

volumes: { one, two, three, invitation }
