name: bellwether-agent
description: |-
  Agent of the Bellwether infrastructure monitor
  Reports this host to a Bellwether cluster over one outbound connection, and
  runs the checks that the cluster assigns to it.
recommends: [ca-certificates]
overrides:
  deb:
    depends: ["libc6 (>= ${GLIBC})", libgcc-s1 | libgcc1, passwd]
  rpm:
    depends: ["glibc >= ${GLIBC}", "libgcc_s.so.1()(64bit)", /usr/sbin/useradd]
contents:
  - { src: bellwether-agent, dst: /usr/bin/bellwether-agent }
  - { src: bellwether-agent.service, dst: /usr/lib/systemd/system/bellwether-agent.service }
  - { dst: /etc/bellwether-agent, type: dir }
  - { src: agent.yaml, dst: /etc/bellwether-agent/agent.yaml, type: config|noreplace }
  - { dst: /usr/share/doc/bellwether-agent, type: dir }
  - { src: agents.md, dst: /usr/share/doc/bellwether-agent/agents.md }
  - { src: LICENSE, dst: /usr/share/doc/bellwether-agent/copyright }
