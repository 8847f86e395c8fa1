# The settings of all packages. scripts/package appends node/nfpm.yaml or agent/nfpm.yaml, sets the variables, and runs
# nFPM in a directory with the files.
arch: ${ARCH}
version: ${VERSION}
release: "1"
section: net
maintainer: The Bellwether developers
license: Apache-2.0
umask: 0o022
scripts:
  postinstall: postinstall
  preremove: preremove
  postremove: postremove
rpm:
  # The default is this machine's name, which would make the package irreproducible.
  buildhost: localhost
