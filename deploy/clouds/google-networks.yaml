title: Bellwether networks
description: Lists subnets, NAT gateways and VPNs.
stage: GA
includedPermissions:
  - compute.routers.get
  - compute.routers.list
  - compute.subnetworks.list
  - compute.vpnTunnels.list
