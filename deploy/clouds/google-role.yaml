title: Bellwether
description: Lists resources and reads their metrics.
stage: GA
includedPermissions:
  - cloudsql.instances.list
  - compute.backendServices.get
  - compute.backendServices.list
  - compute.disks.list
  - compute.globalOperations.list
  - compute.instanceGroupManagers.get
  - compute.instanceGroupManagers.list
  - compute.instances.list
  - compute.regionBackendServices.get
  - compute.regionBackendServices.list
  - compute.zoneOperations.list
  - monitoring.timeSeries.list
