name: bellwether
description: |-
  Infrastructure monitor
  Monitors hosts, endpoints, networks, databases, Kubernetes and clouds, and
  notifies you when they fail. The dashboard is at http://127.0.0.1:7420.
overrides:
  deb:
    depends: ["libc6 (>= ${GLIBC})", libgcc-s1 | libgcc1, "${DEB_CXX}", passwd, ca-certificates]
  rpm:
    # Files and libraries, because the names of their packages differ between Red Hat and SUSE.
    depends: ["glibc >= ${GLIBC}", "libgcc_s.so.1()(64bit)", "${RPM_CXX}", /usr/sbin/useradd, ca-certificates]
contents:
  - { src: bellwether, dst: /usr/bin/bellwether }
  - { src: bellwether.service, dst: /usr/lib/systemd/system/bellwether.service }
  # The agent that the node offers for download.
  - { dst: /usr/lib/bellwether, type: dir }
  - { src: bellwether-agent, dst: "/usr/lib/bellwether/bellwether-agent-${MACHINE}", expand: true }
  - { dst: /usr/share/doc/bellwether, type: dir }
  - { src: README.md, dst: /usr/share/doc/bellwether/README.md }
  - { src: LICENSE, dst: /usr/share/doc/bellwether/copyright }
  - { src: completion.bash, dst: /usr/share/bash-completion/completions/bellwether }
  - { src: completion.fish, dst: /usr/share/fish/vendor_completions.d/bellwether.fish }
  - { src: completion.zsh, dst: /usr/share/zsh/vendor-completions/_bellwether, packager: deb }
  - { src: completion.zsh, dst: /usr/share/zsh/site-functions/_bellwether, packager: rpm }
