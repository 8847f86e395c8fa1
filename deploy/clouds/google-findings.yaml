title: Bellwether findings
description: Reads firewall rules for security findings.
stage: GA
includedPermissions:
  - compute.networks.get
  - compute.networks.getRegionEffectiveFirewalls
